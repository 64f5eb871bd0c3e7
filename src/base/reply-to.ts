/**
 * The reply that `submit` passes to its callback, now or later. Rejects if `submit` throws, even after it has replied. A Promise executor
 * would discard that error, which may be a FatalError.
 */
export function replyTo<Reply>(submit: (respond: (reply: Reply) => void) => void): Promise<Reply> {
  const { promise: replied, resolve: respond } = Promise.withResolvers<Reply>()
  try {
    submit(respond)
    return replied
  } catch (error) {
    return Promise.reject(error instanceof Error ? error : new Error(String(error)))
  }
}
