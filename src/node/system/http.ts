import type { Http } from '../../base/ports.ts'

/** Loads Node's HTTP modules on first use, because only OAUTHBEARER and schema registries need them. */
export const systemHttp: Http = {
  fetch: async (request) => (await import('./http-client.ts')).fetchUrl(request),
}
