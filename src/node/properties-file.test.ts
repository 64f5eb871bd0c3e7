// @needs own-process
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { printable } from '../base/log-text.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { loadServerConfig } from './server-properties.ts'
import { escapeProperty } from '../cli/dev/secure-files.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-properties-file-'))
const path = join(root, 'server.properties')
after(() => rmSync(root, { recursive: true }))

const standard = [
  'process.roles=broker,controller',
  'node.id=7',
  'controller.quorum.voters=7@localhost:9093',
  'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
  'controller.listener.names=CONTROLLER',
  'log.dirs=logs',
]

/** The standard file, with `line` in place of line `number`. Line 7 is an additional line. */
function withLine(number: number, line: string): string {
  return [...standard.slice(0, number - 1), line, ...standard.slice(number), ''].join('\n')
}

function load(content: string | Buffer): { readonly config: ServerConfig; readonly warnings: string } {
  writeFileSync(path, content)
  const warnings: string[] = []
  const config = loadServerConfig(path, [], { write: (_level, _event, message) => warnings.push(message) })
  return { config, warnings: warnings.join('\n') }
}

function refusal(content: string | Buffer): string {
  try {
    load(content)
  } catch (error) {
    assert.ok(error instanceof StartProblem)
    assert.equal(error.exitCode, exitCodes.usage)
    return error.message
  }
  return assert.fail('the file was accepted')
}

describe('encodings', () => {
  const text = withLine(6, 'log.dirs=bücher')
  const utf16 = (content: string): Buffer => Buffer.from(content.replaceAll('\n', '\r\n'), 'utf16le')

  test('UTF-8, and UTF-16 with a byte order mark, are read alike', () => {
    const marked = `\ufeff${text}`
    for (const bytes of [Buffer.from(text), Buffer.from(marked), utf16(marked), utf16(marked).swap16()]) {
      const { config, warnings } = load(bytes)
      assert.deepEqual([config.logDirs, config.processRoles, warnings], [['bücher'], ['broker', 'controller'], ''])
    }
  })

  test('another encoding is refused, also in a comment', () => {
    assert.match(refusal(Buffer.from(text, 'latin1')), /server\.properties: line 6 .*save it as UTF-8/)
    assert.match(refusal(Buffer.from(withLine(7, '# größe'), 'latin1')), /server\.properties: line 7 .*save it as UTF-8/)
    assert.match(refusal(utf16(text)), /server\.properties: line 1 .*save it as UTF-8/)
  })
})

describe('a directory that was created under another reading of its name', () => {
  let count = 0
  /** A new parent, in which the named directories are formatted. */
  const parentOf = (...names: string[]): string => {
    const parent = join(root, String(count++))
    for (const name of names) {
      mkdirSync(join(parent, name), { recursive: true })
      writeFileSync(join(parent, name, 'meta.properties'), '')
    }
    return parent
  }
  const line = (key: string, parent: string, ...names: string[]): string =>
    `${key}=${names.map((it) => escapeProperty(join(parent, it))).join(',')}`
  const assertAdvice = (content: string, place: string, from: string, to: string): void => {
    const message = refusal(content)
    assert.ok(message.includes(`server.properties:${place} `) && message.endsWith(`rename '${from}' to '${to}'`), message)
  }

  const readings: Record<string, readonly [given: string, onDisk: string]> = {
    'UTF-8, read by Kafka': ['bücher', 'bÃ¼cher'],
    'UTF-8 in a parent, read by Kafka': ['данные/kafka (1)', `${Buffer.from('данные').toString('latin1')}/kafka (1)`],
    'ISO-8859-1, read as UTF-8': ['bücher', 'b\ufffdcher'],
    'GBK, read as ISO-8859-1': ['日志', 'ÈÕÖ¾'],
    'Shift JIS, read as ISO-8859-1': ['ログ-1', '\x83\x8d\x83O-1'],
  }
  for (const [name, [given, onDisk]] of Object.entries(readings)) {
    test(`is named in a refusal: ${name}`, () => {
      const parent = parentOf(onDisk)
      assertAdvice(withLine(6, line('log.dirs', parent, given)), '6: log.dirs', printable(join(parent, onDisk)), join(parent, given))
    })
  }

  test('is found for each key that names data', () => {
    const parent = parentOf('first', 'bÃ¼')
    const [from, to] = [join(parent, 'bÃ¼'), join(parent, 'bü')]
    assertAdvice(withLine(6, line('log.dirs', parent, 'first', 'bü')), '6: log.dirs', from, to)
    assertAdvice(withLine(6, line('log.dir', parent, 'bü')), '6: log.dir', from, to)
    assertAdvice(withLine(7, line('metadata.log.dir', parent, 'bü')), '7: metadata.log.dir', from, to)
    assertAdvice(withLine(7, `odradek.remote.storage.url=${pathToFileURL(parent).href}/bü`), '7: odradek.remote.storage.url', from, to)
  })

  test('is found if a config provider supplies the path', () => {
    const parent = parentOf('ÈÕÖ¾')
    writeFileSync(join(parent, 'path'), join(parent, '日志'))
    const provider = 'config.providers=dir\nconfig.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider'
    const content = withLine(6, `log.dirs=\${dir:${escapeProperty(parent)}:path}\n${provider}`)
    assertAdvice(content, '6: log.dirs', join(parent, 'ÈÕÖ¾'), join(parent, '日志'))
  })

  test('is found if its name is not UTF-8', { skip: process.platform !== 'linux' }, () => {
    const parent = parentOf('first')
    const inParent = (name: string): Buffer => Buffer.concat([Buffer.from(parent), Buffer.from(name, 'latin1')])
    mkdirSync(inParent('/bü'))
    writeFileSync(inParent('/bü/meta.properties'), '')
    assertAdvice(withLine(6, line('log.dirs', parent, 'bü')), '6: log.dirs', join(parent, 'b\ufffd'), join(parent, 'bü'))
  })

  test('is not hidden by an empty directory with the right name', () => {
    const parent = parentOf('bÃ¼')
    mkdirSync(join(parent, 'bü'))
    assert.match(refusal(withLine(6, line('log.dirs', parent, 'bü'))), /move '.*bü' away, and rename/)
  })

  test('is not assumed for a formatted directory, an added disk, or a neighbour in the same script', () => {
    const parent = parentOf('bü', 'bÃ¼', 'disk-ä', '节点一')
    for (const names of [['bü'], ['bÃ¼'], ['disk-ä', 'disk-ö'], ['节点二']])
      assert.equal(load(withLine(6, line('log.dirs', parent, ...names))).config.logDirs.length, names.length)
  })
})

describe('a mistake that leaves the file valid is named, and the value stays literal', () => {
  const cases: readonly (readonly [written: string, directories: readonly string[], cause: RegExp])[] = [
    ['logs # on the SSD', ['logs # on the SSD'], /inline comment/],
    ['logs # one, two', ['logs # one', 'two'], /inline comment/],
    ['logs // fast', ['logs // fast'], /inline comment/],
    ['"logs"', ['"logs"'], /quotes/],
    ["'a','b'", ["'a'", "'b'"], /quotes/],
    ['“logs”', ['“logs”'], /quotes/],
    ['logs;', ['logs;'], /semicolon/],
    ['/a /b', ['/a /b'], /separate entries with commas/],
    ['a，b', ['a，b'], /character U\+FF0C/],
    ['logs\u200b', ['logs\u200b'], /'logs\\u200B'.*character U\+200B/],
    ['l\u043egs', ['l\u043egs'], /character U\+043E/],
    ['a,~/logs', ['a', '~/logs'], /tilde is not expanded/],
    ['$HOME/logs', ['$HOME/logs'], /\$HOME literally/],
    ['D:\\data\\topics', ['D:data\topics'], /backslash.*'D:data\\u0009opics'/],
    ['logs\\\nnum.partitions=2', ['logsnum.partitions=2'], /ends with a backslash.*num\.partitions/],
  ]
  for (const [written, directories, cause] of cases) {
    test(JSON.stringify(written), () => {
      const { config, warnings } = load(withLine(6, `log.dirs=${written}`))
      assert.deepEqual(config.logDirs, directories)
      assert.match(warnings, /^.+server\.properties:6: log\.dirs [^\n]+$/)
      assert.match(warnings, cause)
    })
  }

  test('ordinary paths get no warning', () => {
    for (const written of ['/my data/kafka', 'D\\:\\\\data', '/данные/日志', "/o'brien", '/a~1', 'caf\\u00e9', '/a,\\\n  /b'])
      assert.equal(load(withLine(6, `log.dirs=${written}`)).warnings, '', written)
  })

  test('a key with a no-break space is ignored, as in Kafka', () => {
    const { config, warnings } = load(withLine(7, '\u00a0log.retention.ms\u00a0=\u00a05'))
    assert.equal(config.topicDefaults.retentionMs, 604_800_000)
    assert.match(warnings, /^.+:7: \\u00A0log\.retention\.ms\\u00A0 is not recognized.*character U\+00A0[^\n]+$/)
  })

  test('a key with a Cyrillic letter is named, and refused if it would turn on protection', () => {
    assert.match(load(withLine(7, 'l\u043eg.retention.ms=5')).warnings, /:7: .* is not recognized.*U\+043E/)
    assert.match(refusal(withLine(7, '\u0430uthorizer.class.name=a.B')), /:7: .*could drop protection/)
  })

  test('a password is never shown', () => {
    const digest = 'zookeeper.set.acl=true\nodradek.zookeeper.digest.username=u\nodradek.zookeeper.digest.password="s3cr\\et" # x'
    const { warnings } = load([standard[1], ...standard.slice(3), 'zookeeper.connect=zk:2181', digest].join('\n'))
    assert.match(warnings, /backslash[^]*comment.*quotes/)
    assert.doesNotMatch(warnings, /s3cr/)
  })
})

describe('a mistake that makes the file invalid is the only error', () => {
  const cases: readonly (readonly [line: number, written: string, cause: RegExp])[] = [
    [1, 'process.roles="broker,controller"', /quotes/],
    [1, '\u200bprocess.roles=broker,controller', /U\+200B/],
    [2, 'node.id=7 # first node', /inline comment/],
    [2, 'node.id=7#first', /inline comment/],
    [2, 'node.id="7" # first', /comment.*quotes/],
    [2, 'node.id＝7', /U\+FF1D/],
    [2, 'node.id=７', /U\+FF17/],
    [2, 'node.id=seven', /Not a number/],
    [4, 'listeners=PLAINTEXT://localhost:9092 CONTROLLER://localhost:9093', /commas/],
    [5, 'controller.listener.names=CONTROLLER # internal', /inline comment/],
    [6, 'log.dirs=logs,', /empty entry/],
    [6, 'log.dirs=E:\\upload', /backslash before 'u'/],
    [7, 'log.retention.ms=\u20131', /U\+2013/],
    [7, 'num.io.threads=8 ; per disk', /inline comment/],
  ]
  for (const [line, written, cause] of cases) {
    test(JSON.stringify(written), () => {
      const message = refusal(withLine(line, written))
      assert.match(message, new RegExp(`^Invalid configuration:\n  .+server\\.properties:${line}: [^\n]+$`))
      assert.match(message, cause)
    })
  }

  test('independent errors are listed in one message', () => {
    const message = refusal(`${withLine(2, 'node.id=7 # x')}authorizer.class.name=a.B\nmetadata.log.dir=\\usr\nnum.partitions=0`)
    assert.deepEqual(message.match(/(?<=properties:)\d+/g), ['2', '7', '8', '9'])
  })
})
