/** Is called when much of the same is about to be done, once and perhaps never again (a thousand partitions are taken in, or opened); what it gives, when that is over. */
export type OnBurst = () => () => void
