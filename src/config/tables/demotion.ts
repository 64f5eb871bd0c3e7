import { boolean } from '../config-key.ts'

export const demotionKey = boolean('odradek.broker.demotion.enable', true, 'medium', {
  mode: 'cluster-wide',
  does:
    'Whether the controller compares the disks, links and CPUs of the brokers, and [demotes](../concepts/failover.md#a-broker-is-degraded) a broker ' +
    'that is much slower than its peers. Setting it to false ends a demotion at once.',
})
