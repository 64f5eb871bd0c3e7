// The cookie that names a login.
import type { NodeId } from '../../../base/units.ts'
import type { LoginKey } from '../../../broker/logins/login-store.ts'
import type { ClientSocket } from './request-checks.ts'

export type LoginCookie =
  /** `s-<id>-<offset>-<secret>` */
  | { readonly kind: 'stored'; readonly key: LoginKey }
  /** `b-<broker id>-<secret>` */
  | { readonly kind: 'local'; readonly brokerId: NodeId; readonly secret: string }

/** Null if the cookie is missing or malformed. */
export function cookieOf(request: Request): LoginCookie | null {
  const value = new RegExp(`(?:^|; *)${cookieName(request)}=([\\w-]+)`).exec(request.headers.get('cookie') ?? '')?.[1] ?? ''
  const [, id, offset, brokerId, secret] = /^(?:s-([\da-f]{32})-(\d{1,15})|b-(\d{1,10}))-([\da-f]{64})$/.exec(value) ?? []
  if (secret === undefined) return null
  if (id === undefined) return { kind: 'local', brokerId: Number(brokerId), secret }
  return { kind: 'stored', key: { id, offset: Number(offset), secret } }
}

/** The value of Set-Cookie. Null deletes the cookie. Its path defaults to the directory of the request's URL, as the browser sees it. */
export function setCookie(request: Request, socket: ClientSocket, cookie: LoginCookie | null): string {
  const isSecure = socket.encrypted === true || request.headers.get('origin')?.startsWith('https:') === true
  const attributes = ['HttpOnly', 'SameSite=Strict', ...(isSecure ? ['Secure'] : []), ...(cookie === null ? ['Max-Age=0'] : [])]
  return [`${cookieName(request)}=${cookie === null ? '' : valueOf(cookie)}`, ...attributes].join('; ')
}

function valueOf(cookie: LoginCookie): string {
  if (cookie.kind === 'local') return `b-${cookie.brokerId}-${cookie.secret}`
  const { id, offset, secret } = cookie.key
  return `s-${id}-${offset}-${secret}`
}

/** Browsers send a cookie to every port of a host, so the name has the port: clusters on one host then keep separate logins. */
function cookieName({ headers }: Request): string {
  return `odradek_session_${/:(\d+)$/.exec(headers.get('host') ?? '')?.[1] ?? 'default'}`
}
