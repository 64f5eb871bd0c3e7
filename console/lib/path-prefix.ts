/** The path under which a proxy serves the console, without a final slash. The built script is `PREFIX/assets/NAME.js`. */
export const PATH_PREFIX = new URL(import.meta.url).pathname.split('/').slice(0, -2).join('/')
