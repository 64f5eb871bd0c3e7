// libzstd does not check a match against the frame's window, only against the history that its buffer still holds. A decoder keeps the
// buffer of its largest frame, so a used one accepts matches that Java's new decoder refuses or reads differently. Creating a decoder for
// each batch is slow, so idle ones are kept by the size of their buffer.
import { createStepDecoder, type StepDecoder } from './step-decoder.ts'
import { zstdWindowOf } from './zstd-frames.ts'

/** Each kind of client uses one window size. */
const idleDecodersMax = 4
/** The key for frames that fit into their window, which every decoder reads alike. */
export const anyWindow = 0

/** By key. The least recently used one is first. */
const idleDecoders = new Map<number, StepDecoder>()

/** The size of the frame's window, if its content can be larger. */
export function decoderKeyOf(frame: Buffer): number {
  const window = zstdWindowOf(frame)
  return window !== null && window.contentBytes > window.windowBytes ? window.windowBytes : anyWindow
}

/** Returns a decoder that reads a frame with this key as a new decoder would. */
export function takeDecoder(key: number): StepDecoder {
  const decoder = idleDecoders.get(key) ?? createStepDecoder('zstd')
  idleDecoders.delete(key)
  return decoder
}

/** The decoder must be between two frames, and have read only frames with this key. */
export function releaseDecoder(key: number, decoder: StepDecoder): void {
  closeIdle(key)
  idleDecoders.set(key, decoder)
  if (idleDecoders.size > idleDecodersMax) closeIdle(idleDecoders.keys().next().value ?? key)
}

function closeIdle(key: number): void {
  idleDecoders.get(key)?.close()
  idleDecoders.delete(key)
}
