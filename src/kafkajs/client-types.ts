// The part of kafkajs's public API that the wrapper uses. The package does not depend on kafkajs.

export interface Message {
  readonly key?: Buffer | string | null
  readonly value: Buffer | string | null
  readonly partition?: number | null
}

export interface TopicMessages {
  readonly topic: string
  readonly messages: readonly Message[]
}

export interface SendOptions {
  readonly acks?: number
  readonly timeout?: number
  readonly compression?: number
}

export interface Batch extends SendOptions {
  readonly topicMessages?: readonly TopicMessages[]
}

export interface RecordMetadata {
  readonly topicName: string
  readonly partition: number
}

export interface PartitionMetadata {
  readonly partitionId: number
  readonly leader: number
}

export type Partitioner = (input: { topic: string; partitionMetadata: readonly PartitionMetadata[]; message: Message }) => number

export interface Sender {
  send(record: TopicMessages & SendOptions): Promise<RecordMetadata[]>
  sendBatch(batch: Batch): Promise<RecordMetadata[]>
}

export interface Transaction extends Sender {
  sendOffsets(offsets: unknown): Promise<void>
  commit(): Promise<void>
  abort(): Promise<void>
  isActive(): boolean
}

export type Listener = (event: unknown) => unknown

export interface Producer extends Sender {
  readonly events: unknown
  connect(): Promise<void>
  disconnect(): Promise<void>
  transaction(): Promise<Transaction>
  on(eventName: string, listener: Listener): () => void
  isIdempotent(): boolean
  logger(): unknown
}

export interface ProducerConfig {
  readonly createPartitioner?: () => Partitioner
}

export interface Kafka {
  producer(config?: ProducerConfig): Producer
}
