import { startCluster } from 'odradek/testing'
import { kafkajsFailover } from './scenarios.cjs'

await kafkajsFailover(startCluster)
