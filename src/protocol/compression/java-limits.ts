// Limits of the decoders that Java's consumer uses. The formats do not have them, but a leader applies them to produced batches.

/** GZIPInputStream calls itself for each empty member in a row, and SnappyInputStream for each header. Thousands overflow the stack. */
export const emptyStreamsInRowMax = 256

/** SnappyInputStream.MAX_CHUNK_SIZE */
export const snappyChunkBytesMax = 536_870_912

/** libzstd's default limit, ZSTD_WINDOWLOG_LIMIT_DEFAULT. */
export const zstdWindowBytesMax = 134_217_728

/** The output buffer of Kafka's ZstdCompression. */
export const zstdOutputBufferBytes = 16_384
