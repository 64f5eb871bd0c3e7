// Preloaded into each thread. Names in .test resolve to 127.0.0.1 until the file DNS_OUTAGE_FILE exists; then their lookups never finish.
const dns = require('node:dns')
const { existsSync } = require('node:fs')

const { lookup } = dns.promises

Object.assign(dns.promises, {
  /** @param {string} host @param {import('node:dns').LookupAllOptions} options */
  lookup(host, options) {
    if (!host.endsWith('.test')) return lookup(host, options)
    return existsSync(process.env.DNS_OUTAGE_FILE ?? '') ? new Promise(() => {}) : lookup('127.0.0.1', options)
  },
})
