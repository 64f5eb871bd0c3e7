import type { Http } from '../../base/ports.ts'

/** Loads Node's HTTP modules on first use, because only OAUTHBEARER needs them. */
export const systemHttp: Http = {
  fetch: async (request) => (await import('./http-client.ts')).fetchUrl(request),
}
