// Every test starts from a directory that an earlier release wrote.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { readCluster, writeCluster, writeHostFolder } from './cluster-directory.ts'
import { type ClusterDescription, readManifest } from './description.ts'
import { controllerListKey } from './host-folder.ts'
import { install } from './install.ts'
import { configOf, installFiles, readIntent, type SettingFlags, settingProblems, storedFiles, withFlags, writeIntent } from './intent.ts'
import { cancelJoinFolder, writeJoinFolder } from './join-folder.ts'
import { settingsOf } from './merge-settings.ts'

const hours = 'log.retention.hours'
const password = 'ssl.key.password'
const nothing = { secrets: {}, folderEdits: {} }

function open(t: TestContext, release = '0.5.0') {
  const stored = fileURLToPath(new URL(`../../../test/cli/cluster-${release}`, import.meta.url))
  const directory = mkdtempSync(join(tmpdir(), 'odradek-intent-'))
  t.after(() => rmSync(directory, { recursive: true }))
  cpSync(stored, directory, { recursive: true })
  t.mock.timers.enable({ apis: ['Date'], now: readManifest(join(stored, 'h1/node.json')).writtenAt + 60_000 })
  const read = (path: string): string => readFileSync(join(directory, path), 'utf8')
  const plan = (flags: SettingFlags = {}) => {
    const found = readIntent(directory, null, flags)
    const { intent, warnings } = withFlags(found.description, found.intent, flags)
    const folders = found.description.nodes.map((node) => ({
      node,
      config: configOf(found.description, intent, node),
      initialConfig: found.initialConfigOf(node),
    }))
    return { ...found, intent, folders, warnings: [...found.warnings, ...warnings] }
  }
  return {
    directory,
    read,
    plan,
    apply: (flags?: SettingFlags) => writeIntent(directory, plan(flags).intent, null, null),
    rewrite: (from: string, to: string) =>
      writeFileSync(join(directory, 'admin/cluster.json'), read('admin/cluster.json').replace(from, to)),
    /** Leaves the files that git would commit, and returns their names. */
    clean: (): string[] => {
      const git = (...words: string[]) =>
        execFileSync('git', words, { cwd: directory, encoding: 'utf8', env: { PATH: process.env['PATH'] } })
      git('init', '--quiet')
      git('add', '.')
      git('clean', '-xdf')
      return git('ls-files').trim().split('\n')
    },
    edit: (host: string, line: string) => appendFileSync(join(directory, host, 'server.properties'), `${line}\n`),
    values: (name: string) => ['h1', 'h2', 'h3'].map((it) => settingsOf(read(`${it}/server.properties`)).get(name)),
    describe: (change: Partial<ClusterDescription>) => {
      const cluster = readCluster(directory)
      writeCluster(directory, { ...cluster, description: { ...cluster.description, ...change } })
    },
  }
}

for (const release of ['0.5.0', '0.6.0', '0.7.0', '0.8.0'])
  test(`a directory of ${release} needs no change, and its folders can be installed and renewed`, async (t) => {
    const { directory, read, plan } = open(t, release)
    const { folders, warnings } = plan()
    assert.deepEqual(warnings, [])
    for (const { node, config } of folders) assert.equal(config, read(`${node.host}/server.properties`))
    const run = () =>
      install(join(directory, 'h1'), { prefix: join(directory, 'host'), start: false }, fileURLToPath(import.meta.url), () => {})
    await run()
    const first = read('host/etc/odradek/node.pem')
    for (const { node } of folders) writeHostFolder(directory, readCluster(directory), node)
    await run()
    assert.notEqual(read('h1/node.pem'), first)
    assert.equal(read('host/etc/odradek/node.pem'), read('h1/node.pem'))
  })

test('--set and --unset reach every folder, which keeps its edits and its certificate', (t) => {
  const { read, plan, apply, edit, values } = open(t)
  edit('h2', 'num.partitions=7')
  const [certificate, initial] = [read('h1/node.pem'), read('h1/server.properties')]
  plan({ set: [`${hours}=-1`] })
  assert.deepEqual(values(hours), ['72', '72', '72'])
  apply({ set: [`${hours}=-1`] })
  assert.deepEqual(values(hours), ['-1', '-1', '-1'])
  apply({ unset: [hours] })
  assert.deepEqual(values(hours), [undefined, undefined, undefined])
  assert.deepEqual(values('num.partitions'), [undefined, '7', undefined])
  assert.deepEqual([read('h1/node.pem'), plan().folders[0]?.initialConfig], [certificate, initial])
})

test('invalid settings are refused, but a reference is left to the host', (t) => {
  const { plan } = open(t)
  const refusals = (value: string) =>
    settingProblems(plan({ set: [`${hours}=${value}`] }).folders[0]?.config ?? '', [], () => null).refusals
  assert.match(refusals('soon').join(), /^log.retention.hours /)
  assert.deepEqual(refusals('${env:HOURS}'), [])
  assert.match(plan({ set: ['log.retention.ms=1h'] }).folders[0]?.config ?? '', /ms=3600000/)
  assert.throws(() => plan({ set: [hours] }), /NAME=VALUE/)
  assert.throws(() => plan({ unset: ['node.id'] }), /which init generates/)
  assert.throws(() => plan({ set: [`${hours}=1`], unset: [hours] }), /only one/)
  assert.match(plan({ set: [`${hours}=\${env:HOURS}`] }).folders[0]?.config ?? '', /env:HOURS/)
})

test('an edit of cluster.json reaches the folders, unless it conflicts with an edited folder', (t) => {
  const { edit, plan, apply, values, describe } = open(t)
  apply()
  describe({ settings: { [hours]: '96' } })
  apply()
  edit('h3', `${hours}=-1`)
  assert.deepEqual(values(hours), ['96', '96', '-1'])
  describe({ settings: { [hours]: '24' } })
  assert.throws(() => plan(), /h3.server.properties have changed log.retention.hours/)
  assert.match(plan({ set: [`${hours}=24`] }).warnings.join(), /replaces the edit/)
})

test('a folder without a base keeps its values with a warning, and gets the current controllers', (t) => {
  const { plan, apply, values, describe } = open(t)
  describe({ settings: { [hours]: '1' }, nodes: plan().description.nodes.slice(0, 2) })
  assert.match(plan().warnings.join(), /overrides log.retention.hours/)
  apply()
  assert.deepEqual([values(hours)[0], values(controllerListKey)[0]], ['72', 'h1:9093,h2:9093'])
})

test('only a description with fields that release 0.5.0 would drop gets a new version', (t) => {
  const { read, describe } = open(t)
  describe({ settings: {} })
  assert.match(read('admin/cluster.json'), /"version": 1/)
  describe({ names: ['kafka.example'] })
  assert.match(read('admin/cluster.json'), /"version": 2/)
})

test('a setting in cluster.json may be a number or a boolean, unless JSON rounds it', (t) => {
  const { directory, read, plan } = open(t)
  const text = read('admin/cluster.json')
  const write = (value: string) => writeFileSync(join(directory, 'admin/cluster.json'), text.replace('"72"', value))
  write('72, "delete.topic.enable": false')
  const { settings } = plan().description
  assert.deepEqual([settings[hours], settings['delete.topic.enable']], ['72', 'false'])
  write('9223372036854775807')
  assert.throws(() => plan(), /settings.log.retention.hours/)
})

test('a mistyped name is refused with its line and a suggestion, unless the hosts already have it', (t) => {
  const { plan, apply, edit, rewrite, read } = open(t)
  apply()
  edit('h1', 'log.retention.hour=-1\nplugin.colour=red')
  rewrite('"72"', '"72",\n"retention.ms": -1')
  rewrite('"id": 1,', '"id": 1, "settings": { "num.partition": 3 },')
  const { folders, placeOf } = plan()
  const check = (...changed: string[]) => settingProblems(folders[0]?.config ?? '', changed, (it) => placeOf('h1', it))
  for (const [file, name, meant] of [
    ['h1/server.properties', 'log.retention.hour', hours],
    ['admin/cluster.json', 'retention.ms', 'log.retention.ms'],
    ['admin/cluster.json', 'num.partition', 'num.partitions'],
  ] as const) {
    const line =
      read(file)
        .split('\n')
        .findLastIndex((it) => it.includes(name)) + 1
    assert.match(check(name).refusals.join(), new RegExp(`${file.replace('/', '.')}:${line}: ${name} .* ${meant}`))
  }
  assert.deepEqual([check('plugin.colour').refusals, check('plugin.colour').warnings.length], [[], 1])
})

for (const [from, to, message] of [
  ['"isSecure"', '"isSecur"', /json:4: isSecur is not a known field. Did you mean "isSecure"/],
  ['"isSecure"', `"${hours}": 1, "isSecure"`, /json:4: log.retention.hours .* belongs in "settings"/],
  ['"id": 2', '"id": 2, "setings": {}', /json:\d\d: nodes.1.setings .* "settings"/],
  ['"id": 2', '"id": 1', /json:\d\d: h2 repeats the node id 1/],
  ['"id": 2,', '', /json:\d\d: nodes.1.id is missing/],
  ['"isSecure"', '"isSecure": false, "isSecure"', /json:4: "isSecure" appears twice/],
  ['"schemaRegistry": null', '"schemaRegistry": null,', /json:10 is not valid JSON. Remove the last comma/],
  ['"isSecure"', '<<< HEAD\n"isSecure"', /json:4 is not valid JSON/],
] as const)
  test(`a mistake in cluster.json gets its line: ${message.source}`, (t) => {
    const { plan, rewrite } = open(t)
    rewrite(from, to)
    assert.throws(() => plan(), message)
  })

test('git gets no secret, and a checkout has the same intent with the parts that the hosts keep', (t) => {
  const { directory, read, plan, apply, edit, clean } = open(t)
  edit('h2', 'plugin.token=hunter1\nsuper.users=User:ops\nssl.keystore.password=${env:KEY}')
  apply({ set: [`${password}=hunter2`] })
  edit('h3', 'num.partitions=7')
  const { intent, local, folders } = plan()
  assert.deepEqual(clean(), ['.gitignore', 'admin/ca.pem', 'admin/cluster.json', 'admin/node-ca.pem'])
  const text = read('admin/cluster.json')
  assert.doesNotMatch(text, /hunter|storedKey/)
  assert.match(text, /User:ops[^]*env:KEY/)
  const checkout = readIntent(directory, local)
  assert.deepEqual([checkout.intent, checkout.local], [intent, local])
  assert.match(checkout.warnings.join(), /h3 keeps num.partitions/)
  assert.throws(() => readIntent(directory, nothing), /json:\d+: neither secrets.json nor a host has the secret ssl.key.password/)
  for (const { node } of folders) assert.throws(() => installFiles(directory, checkout.description, node), /needs .*secrets.json/)
  apply()
  assert.equal(read('admin/cluster.json'), text)
})

for (const release of ['0.7.0', '0.8.0'])
  test(`saving a directory of ${release} changes neither its description nor its secrets`, (t) => {
    const { read, apply } = open(t, release)
    const contents = () => ['admin/cluster.json', 'admin/secrets.json', 'admin/revisions', '.gitignore', 'h1/node.json'].map(read)
    const before = contents()
    apply()
    assert.deepEqual(contents(), before)
  })

for (const release of ['0.6.0', '0.7.0', '0.8.0'])
  test(`a checkout of a saved ${release} directory has no password, and gives the hosts the same files`, (t) => {
    const { directory, read, plan, apply, clean } = open(t, release)
    const before = plan().folders.map((it) => it.config)
    const local = apply()
    assert.doesNotMatch(clean().map(read).join(), /user_ops|password|client secret of|PRIVATE KEY|storedKey/)
    const { description, intent } = readIntent(directory, local)
    assert.deepEqual(
      description.nodes.map((it) => configOf(description, intent, it)),
      before,
    )
  })

test('a cancelled replacement restores the edits of the old node, but not the former settings of the cluster', (t) => {
  const { directory, plan, apply, edit, rewrite } = open(t)
  apply()
  edit('h1', 'num.partitions=7')
  const cluster = readCluster(directory)
  const replaced = cluster.description.nodes[0] ?? assert.fail()
  const node = { ...replaced, directoryId: 'd'.repeat(22), replaced }
  writeJoinFolder(directory, cluster, node, new Map())
  rewrite('"72"', '"720"')
  cancelJoinFolder(directory, plan().description, node)
  assert.deepEqual(plan().intent.hosts, { h1: { 'num.partitions': '7' } })
})

test('an old secrets file cannot bring back a value, but a revert of cluster.json can', (t) => {
  const { directory, read, apply } = open(t)
  const first = apply({ set: [`${password}=old`] })
  const [secrets, description] = [read('admin/secrets.json'), read('admin/cluster.json')]
  apply({ set: [`${password}=new`] })
  const { local } = readIntent(directory, first)
  writeFileSync(join(directory, 'admin/secrets.json'), secrets)
  assert.equal(readIntent(directory, local).intent.settings[password], 'new')
  rmSync(join(directory, 'admin/secrets.json'))
  writeFileSync(join(directory, 'admin/cluster.json'), description)
  assert.equal(readIntent(directory, local).intent.settings[password], 'old')
})

for (const name of [password, 'rsm.config.s3.secret.access.key'])
  test(`a secret that was typed into cluster.json is reported, and then moved: ${name}`, (t) => {
    const { read, plan, apply, rewrite } = open(t)
    apply()
    rewrite('"72"', `"72", "${name}": "hunter2"`)
    assert.match(plan().warnings.join(), new RegExp(`has the secret ${name}`))
    apply()
    assert.doesNotMatch(read('admin/cluster.json'), /hunter2/)
  })

test("after a pull, an unchanged folder has no edits, and a node's settings replace the kept ones", (t) => {
  const { directory, plan, apply, rewrite } = open(t)
  apply()
  rewrite('"72"', '"96"')
  assert.deepEqual(plan().intent.hosts, {})
  rmSync(join(directory, 'h1'), { recursive: true })
  rewrite('"id": 1,', `"id": 1, "settings": { "${hours}": null },`)
  assert.deepEqual(readIntent(directory, { secrets: {}, folderEdits: { h1: { [hours]: '1' } } }).intent.hosts, { h1: { [hours]: null } })
})

test('an unconverted folder does not override a converted cluster.json that a pull has brought', (t) => {
  const { plan, rewrite } = open(t)
  rewrite('"version": 1', '"version": 3')
  rewrite('"72"', '"720"')
  assert.deepEqual(plan().intent.hosts, {})
  assert.match(plan().warnings.join(), /h1.server.properties is ignored/)
})

test('a changed file is written through its symbolic link', { skip: process.platform === 'win32' }, (t) => {
  const { directory, read, apply } = open(t)
  apply()
  renameSync(join(directory, 'admin/secrets.json'), join(directory, 'vault'))
  symlinkSync('../vault', join(directory, 'admin/secrets.json'))
  apply({ set: [`${password}=hunter2`] })
  assert.match(read('vault'), /hunter2/)
})

test('an unconverted directory without its folders applies with a warning, but is not converted offline', (t) => {
  const { directory, plan } = open(t)
  for (const host of ['h1', 'h2', 'h3']) rmSync(join(directory, host), { recursive: true })
  assert.throws(() => plan(), /lacks the hosts' folders/)
  assert.match(readIntent(directory, { secrets: {}, folderEdits: {} }).warnings.join(), /lacks the hosts' folders/)
})

test('CRLF is no difference, and the folders share the archive', (t) => {
  const { directory, read, plan, apply } = open(t)
  apply()
  const files = () => plan().folders.map((it) => storedFiles(directory, it.node))
  const [before, names] = [files(), ['admin/cluster.json', 'h1/node.pem', 'h1/server.properties']]
  for (const name of names) writeFileSync(join(directory, name), read(name).replaceAll('\n', '\r\n'))
  for (const bytes of ['one', 'two']) writeIntent(directory, plan().intent, null, Buffer.from(bytes))
  assert.deepEqual(files(), before)
  for (const name of names) assert.match(read(name), /\r\n/)
  assert.deepEqual([read('h1/odradek.tar.gz'), statSync(join(directory, 'h1/odradek.tar.gz')).nlink], ['two', 4])
})
