import { accept, briefly, describeLag, gap, partition, produce, queue, reject, release, renew, sequence } from './steps.mjs'

const renewing = { isRenewAck: true }
/** A ShareFetch that renews locks must ask for no records. */
const renewingFetch = { ...renewing, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 }

export const acknowledgements = [
  sequence('accept, release and reject whole batches', (a, b) => [
    ...queue([2, 2, 2]),
    a.open({ batchSize: 2 }),
    a.acknowledge([
      [0, 1, accept],
      [2, 3, release],
      [4, 5, reject],
    ]),
    describeLag(),
    b.open(),
    b.acknowledge([[2, 3, accept]]),
    describeLag(),
    b.fetch(briefly),
  ]),
  sequence('one type for each offset', (a, b) => [
    ...queue([6]),
    a.open(),
    a.acknowledge([[0, 5, accept, release, reject, gap, release, release]]),
    describeLag(),
    b.open(),
  ]),
  sequence('a fetch carries acknowledgements', (a) => [
    ...queue([2]),
    a.open(),
    produce(2),
    a.fetch({ topics: partition([[0, 1, accept]]) }),
    a.fetch({
      ...briefly,
      topics: partition([
        [0, 1, accept],
        [7, 8, accept],
      ]),
    }),
    a.fetch({ ...briefly, topics: partition([[2, 3, 9]]) }),
    describeLag(),
  ]),
  sequence('malformed acknowledgements', (a) => [
    ...queue([6]),
    a.open(),
    a.acknowledge([
      [0, 2, accept],
      [2, 3, accept],
    ]),
    a.acknowledge([
      [3, 4, accept],
      [0, 1, accept],
    ]),
    a.acknowledge([
      [0, 3, accept],
      [1, 2, accept],
    ]),
    a.acknowledge([[2, 1, accept]]),
    a.acknowledge([[0, 1]]),
    a.acknowledge([[0, 2, accept, accept]]),
    a.acknowledge([[0, 0, 5]]),
    a.acknowledge([[0, 0, -1]]),
    a.acknowledge([], {}, { differs: 'Odradek lists a partition that has no acknowledgements, with no error' }),
    a.acknowledge([[0, 5, accept]]),
    describeLag(),
  ]),
  sequence('records that the member has not acquired', (a, b) => [
    ...queue([3, 3, 3]),
    a.open({ maxRecords: 1 }),
    b.open({ maxRecords: 1 }),
    a.acknowledge([[3, 5, accept]]),
    a.acknowledge([[4, 4, accept]]),
    a.acknowledge([[6, 8, accept]]),
    a.acknowledge([[0, 5, accept]]),
    b.acknowledge([[3, 8, accept]]),
    a.acknowledge([[100, Number.MAX_SAFE_INTEGER, accept]]),
    a.acknowledge([[-5, -1, accept]]),

    a.acknowledge([[0, 2, accept]]),
    b.acknowledge([[3, 5, accept]]),
    describeLag(),
  ]),
  sequence('a record is acknowledged twice', (a) => [
    ...queue([4]),
    a.open(),
    a.acknowledge([[2, 2, accept]]),
    a.acknowledge([[2, 2, accept]]),
    a.acknowledge([[2, 2, release]]),
    a.acknowledge([[3, 3, release]]),
    a.acknowledge([[3, 3, accept]]),
    a.acknowledge([[0, 0, accept]]),
    a.acknowledge([[0, 0, accept]]),
    a.acknowledge([[0, 1, accept]]),
    describeLag(),
  ]),
  sequence('an invalid acknowledgement undoes the others of its partition', (a, b) => [
    ...queue([4]),
    a.open(),
    a.acknowledge([[3, 3, accept]]),
    a.acknowledge([
      [0, 1, accept],
      [3, 3, accept],
    ]),
    describeLag(),
    a.close(),
    b.open(),
  ]),
  sequence('renewing locks', (a, b) => [
    ...queue([4]),
    a.open(),
    a.acknowledge([[0, 3, renew]], renewing),
    a.acknowledge([[0, 1, accept, renew]], renewing),
    a.fetch({ ...renewingFetch, topics: partition([[1, 2, renew]]) }),
    b.open(briefly),
    b.acknowledge([[1, 1, renew]], renewing),
    a.acknowledge([[1, 3, accept]]),
    describeLag(),
  ]),
  sequence('invalid renewals', (a) => [
    ...queue([2]),
    a.open(),
    a.acknowledge([[0, 1, renew]]),
    a.acknowledge([[0, 0, accept]], renewing),
    a.fetch({ ...briefly, topics: partition([[1, 1, renew]]) }),
    ...['maxWaitMs', 'minBytes', 'maxBytes', 'maxRecords'].map((field) =>
      a.fetch({ ...renewingFetch, [field]: 1, shareSessionEpoch: a.epoch, topics: partition([[1, 1, renew]]) }),
    ),
    a.acknowledge([[1, 1, accept]]),
  ]),
  sequence('a group forbids renewals', (a) => [
    ...queue([2], { 'share.renew.acknowledge.enable': 'false' }),
    a.open(),
    a.acknowledge([[0, 1, renew]], renewing),
    a.acknowledge([[0, 1, accept]]),
  ]),
]
