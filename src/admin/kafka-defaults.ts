/** Whether a release is 0.8 or earlier, and so has Kafka's defaults and counts retention from timestamps. False if it is unknown. */
export function hasKafkaDefaults(version: string | null): boolean {
  return /^0\.[0-8](?!\d)/.test(version ?? '')
}
