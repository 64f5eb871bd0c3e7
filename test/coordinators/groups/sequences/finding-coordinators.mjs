import { longest, versions } from './steps.mjs'

const find = (version, body, step = {}) => ({ call: 'findCoordinator', version, body, ...step })
/** Odradek's message for an invalid key type differs from Kafka's. */
const differentMessage = { omit: ['errorMessage'] }

export const findingCoordinators = [
  {
    name: 'FindCoordinator for a group in every version',
    steps: [
      ...versions(0, 3).map((version) => find(version, { key: '@' })),
      ...versions(4, 6).map((version) => find(version, { coordinatorKeys: ['@', '@-b'] })),
    ],
  },
  {
    name: 'unusual keys',
    steps: [
      find(0, { key: '' }),
      find(3, { key: '' }),
      find(6, { coordinatorKeys: [''] }),
      find(6, { coordinatorKeys: [] }),
      find(6, { coordinatorKeys: ['@', '@'] }),
      find(6, { coordinatorKeys: [longest] }),
      find(3, { key: longest }),
      find(1, { key: '@', keyType: 3 }, differentMessage),
      find(1, { key: '@', keyType: -1 }, differentMessage),
      find(4, { coordinatorKeys: ['@'], keyType: 9 }, differentMessage),
      find(6, { coordinatorKeys: ['@'], keyType: 2 }, differentMessage),
      find(5, { coordinatorKeys: ['@'], keyType: 2 }, differentMessage),
      find(1, { key: '@', keyType: 2 }, differentMessage),
    ],
  },
]
