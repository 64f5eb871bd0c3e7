/** Called before a one-off burst of repetitive work, such as opening 1,000 partitions. Call the returned function when the burst ends. */
export type OnBurst = () => () => void
