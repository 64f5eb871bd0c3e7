const { writeFileSync } = require('node:fs')
const { everyCodec, underFakeTimers } = require('./scenarios.cjs')

const fake = { on: () => jest.useFakeTimers({ now: 0 }), advance: (ms) => jest.advanceTimersByTime(ms), off: () => jest.useRealTimers() }

for (const when of ['before', 'after']) {
  test(`fake timers ${when} the import`, () => {
    jest.resetModules()
    return underFakeTimers(when, () => require('odradek/client'), fake)
  })
}

// This test precedes the codecs, which define the global TextDecoder.
test('a configuration file is decoded', async () => {
  const { connect } = require('odradek/client')
  const open = async (text, encoding) => {
    writeFileSync('client.properties', text, encoding)
    await connect({ configFile: 'client.properties' })
  }
  const text = '# Größe\r\nsecurity.protocol=none'
  for (const encoding of ['utf8', 'utf16le']) await expect(open(`\ufeff${text}`, encoding)).rejects.toThrow(/:2: security.protocol must be/)
  await expect(open(text, 'latin1')).rejects.toThrow(/line 1 .*save it as UTF-8/)
})

test('every codec', () => everyCodec(require('odradek/client')))
