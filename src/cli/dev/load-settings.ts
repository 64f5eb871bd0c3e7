// Separate from demo-load.ts, so that describing the load does not load a Kafka client.
export const demoTopic = 'demo-orders'
export const demoGroup = 'demo-shipping'
export const ordersPerSecond = 200
