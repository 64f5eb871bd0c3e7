/** Starts the name of each header that says where a dead letter came from, as in Kafka. */
export const deadLetterHeaderPrefix = '__dlq.errors.'
