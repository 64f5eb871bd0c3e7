// Jest needs --experimental-vm-modules to load an ES module such as this file or @platformatic/kafka.
import { test } from '@jest/globals'
import * as platformatic from '@platformatic/kafka'
import { startCluster } from 'odradek/testing'
import { platformaticFailover } from '../scenarios.cjs'

test('@platformatic/kafka', () => platformaticFailover(startCluster, platformatic))
