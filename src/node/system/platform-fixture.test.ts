// @needs own-process
import { syncBuiltinESMExports } from 'node:module'
import type { TestContext } from 'node:test'

/** Test options that name the reason for a skip. */
export const skipOnWindows = (reason: string) => ({ skip: process.platform === 'win32' && reason })
export const skipOutsideLinux = (reason: string) => ({ skip: process.platform !== 'linux' && reason })

/** Sets `process.platform` until the test ends. Call it after mocking functions of Node's modules: it applies the mocks to named imports. */
export function pretendPlatform(t: TestContext, value: NodeJS.Platform): void {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value })
  syncBuiltinESMExports()
  t.after(() => {
    Object.defineProperty(process, 'platform', { value: platform })
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
}
