// @needs own-process
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { jaasFileOf } from './jaas-file.ts'

const directory = mkdtempSync(join(tmpdir(), 'odradek-jaas-'))
// The path is relative, because the temporary directory may contain spaces.
process.chdir(directory)
after(() => {
  process.chdir(tmpdir())
  rmSync(directory, { recursive: true })
})
const path = 'jaas.conf'
const url = `file:///${join(directory, path).replace(/^\//, '')}`
const option = `-Djava.security.auth.login.config=`
const text = 'KafkaServer {\r\n  M required password="${secret}é";\r\n};\r\n'

function read(KAFKA_OPTS: string): string | undefined {
  const file = jaasFileOf({ KAFKA_OPTS })()
  return 'problem' in file ? file.problem : file.sections.get('KafkaServer')?.[0]?.options.get('password')
}

test('KAFKA_OPTS names the file and supplies its system properties', () => {
  writeFileSync(path, text)
  for (const form of [`${option}${path}`, `${option}"${path}"`, `'${option}${path}'`, `${option}=${path}`, `${option}"${url}"`])
    assert.equal(read(`-Xmx1g ${option}/overridden ${form}\n  -Dsecret=a=b`), 'a=bé', form)
  assert.equal(read(`"${option}${path} -Dsecret=a"`), 'aé')
})

test('files from Windows tools are read', () => {
  for (const bytes of [Buffer.from(`\ufeff${text}`), Buffer.from(`\ufeff${text}`, 'utf16le')]) {
    writeFileSync(path, bytes)
    assert.equal(read(`${option}${path} -Dsecret=a`), 'aé')
  }
  writeFileSync(path, text, 'latin1')
  assert.match(read(`${option}${path} -Dsecret=a`) ?? '', /JAAS file jaas\.conf: line 2 .*save it as UTF-8$/)
})

test('a problem names the file and the position', () => {
  writeFileSync(path, text)
  assert.match(read(`${option}${path}`) ?? '', /jaas\.conf:2:23: the value refers to a system property/)
  assert.match(read(`${option}.`) ?? '', /cannot be read \(EISDIR\)/)
  assert.match(read(`${option}file:///C:/missing.conf`) ?? '', /file C:\/missing\.conf cannot/)
  assert.match(read('-Xmx1g') ?? '', /KAFKA_OPTS names no JAAS file/)
})
