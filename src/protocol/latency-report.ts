// The tagged fields with which the controller compares the brokers' disks, links and CPUs (decision 0072).
import type { Millis } from '../base/units.ts'
import { PrivateField } from './private-field.ts'
import { array, bool, float64, int32, type Message, string, structs } from './schema.ts'

/** A sample is the mean of one period. Each series in a report has the latest samples, oldest first. */
export const samplePeriodMs: Millis = 750
export const samplesPerSeries = 5

/** The level that at most one sample exceeds. */
export function high(samples: readonly Millis[]): Millis {
  return samples.toSorted((a, b) => b - a)[1] ?? samples[0] ?? Infinity
}

/** Like `high`, but the latest sample always counts, because it may be the first of a lasting delay. */
export function highOrRising(samples: readonly Millis[]): Millis {
  return Math.max(high(samples), samples.at(-1) ?? 0)
}

/** A broker whose work waits for the CPU for longer is short of CPU time. */
export const cpuWaitMsMax: Millis = 15

const series = array('0+', 'float64')

/** In every BrokerHeartbeat request. It holds a report only if the controller has not received that one yet. */
export const latencyReportField = new PrivateField('LatencyReport', {
  reports: structs('0+', {
    /** How long work waits for the event loop, for any reason. */
    loopDelayMs: series,
    /** The part of that delay that neither the broker's own work nor its disks explain. */
    cpuWaitMs: series,
    cpuCores: float64('0+'),
    directories: structs('0+', {
      path: string('0+'),
      bytesPerSecond: float64('0+'),
      appendMs: series,
      syncMs: series,
      /** Producers wait for fsyncs in this directory (`flush.messages`). */
      isDurable: bool('0+'),
      /** Fsyncs exceed `odradek.log.dir.slow.sync.ms`. */
      isSlow: bool('0+'),
    }),
    links: structs('0+', {
      broker: int32('0+'),
      /** The shortest round trip to this incarnation of the broker, which reflects its distance. */
      baselineMs: float64('0+'),
      roundTripMs: series,
    }),
  }),
})
export type LatencyReport = Message<typeof latencyReportField.schema>['reports'][number]
export type DirectoryLatency = LatencyReport['directories'][number]
export type LinkLatency = LatencyReport['links'][number]

/** In the response: the controller uses the reports. Without it, the broker measures nothing for them. */
export const latencyRequestField = new PrivateField('LatencyRequest', {})
