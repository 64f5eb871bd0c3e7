// The sequential znodes with which Kafka's tools announce a change (ConfigEntityChangeNotificationZNode and ZkAclChangeStore in kafka.zk.ZkData).
import { ifReadable, type JsonObject, parseObject, stringIn } from './json.ts'
import { paths } from './paths.ts'

export interface NotificationList {
  /** The parent of the notifications. */
  readonly path: string
  /** They announce changes below these znodes. */
  readonly roots: readonly string[]
  /** The path of the znode that a notification names. Null if it is unreadable. */
  subjectOf(text: string): string | null
}

function fromJson(text: string, subjectOf: (field: (key: string) => string, all: JsonObject) => string): string | null {
  return ifReadable(() => {
    const all = parseObject('notification', text)
    return subjectOf((key) => stringIn('notification', all, key), all)
  })
}

export const notificationLists: readonly NotificationList[] = [
  {
    path: '/config/changes',
    roots: [paths.topicConfigs, paths.brokerConfigs, paths.users, paths.clients, paths.ips],
    subjectOf: (text) =>
      fromJson(
        text,
        (field, all) =>
          `${paths.config}/${all['version'] === 1 ? `${field('entity_type')}/${field('entity_name')}` : field('entity_path')}`,
      ),
  },
  { path: '/kafka-acl-changes', roots: [paths.literalAcls], subjectOf: (text) => `${paths.literalAcls}/${text.replace(':', '/')}` },
  {
    path: '/kafka-acl-extended-changes',
    roots: [paths.prefixedAcls],
    subjectOf: (text) => fromJson(text, (field) => `${paths.prefixedAcls}/${field('resourceType')}/${field('name')}`),
  },
]
