export { internalTopics, OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../protocol/internal-topics.ts'
