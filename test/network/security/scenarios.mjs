// The ACL sets of the differential test. Each scenario has its own principal, and its own topics, groups and transactional ids, whose
// names start with the principal's name. All ACLs can therefore exist at the same time.

export const resourceTypes = { topic: 2, group: 3, cluster: 4, txn: 5 }
export const patternTypes = { any: 1, match: 2, literal: 3, prefixed: 4 }
export const permissions = { any: 1, deny: 2, allow: 3 }
/** The index is Kafka's code of the operation. */
export const operations = [
  'Unknown',
  'Any',
  'All',
  'Read',
  'Write',
  'Create',
  'Delete',
  'Alter',
  'Describe',
  'ClusterAction',
  'DescribeConfigs',
  'AlterConfigs',
  'IdempotentWrite',
  'CreateTokens',
  'DescribeTokens',
  'TwoPhaseCommit',
]

const operationsByResource = {
  topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', 'DescribeConfigs', 'AlterConfigs', 'All'],
  group: ['Read', 'Delete', 'Describe', 'DescribeConfigs', 'AlterConfigs', 'All'],
  cluster: ['Create', 'Alter', 'Describe', 'ClusterAction', 'DescribeConfigs', 'AlterConfigs', 'IdempotentWrite', 'All'],
  txn: ['Write', 'Describe', 'TwoPhaseCommit', 'All'],
}
const everything = 'topic:All + group:All + txn:All + cluster:All'
const onEveryResource = (options) => everything.replaceAll('All', `All ${options}`)

/**
 * A scenario's name lists its ACLs as `resource:Operation option…`. An ACL without options allows the scenario's principal, from any host,
 * on the prefix of its resources. Options: `deny`, `literal`, `wildcard` (the name *), `longer-prefix` (only names with a suffix),
 * `star-prefix` (the prefix *, which is no wildcard), `anyone` (User:*), `group-principal`, `upper-case` (of the user) and `from=HOST`.
 */
const names = [
  'no ACL',
  'super user',
  ...Object.entries(operationsByResource).flatMap(([resource, own]) => own.map((operation) => `${resource}:${operation}`)),
  'group:Read + topic:Read',
  'group:Read + topic:Describe',
  'group:Describe + topic:Describe',
  'group:Delete + topic:Read',
  'group:Delete + topic:Describe',
  'txn:Write + topic:Write',
  'txn:Write + group:Read',
  'txn:Write + group:Read + topic:Read',
  'txn:Describe + topic:Describe',
  'topic:Create + topic:Describe',
  'topic:Create + topic:DescribeConfigs',
  'cluster:Create + topic:Describe',
  'cluster:IdempotentWrite + topic:Write',
  everything,
  ...['topic:Read', 'topic:Write', 'topic:Describe', 'topic:Create', 'topic:Delete', 'topic:All', 'group:Describe', 'txn:Describe'].map(
    (denied) => `${everything} + ${denied} deny`,
  ),
  'cluster:All + cluster:Describe deny + cluster:ClusterAction deny',
  'topic:Read + topic:Read deny',
  'topic:Write + topic:Write deny wildcard',
  'topic:Write literal + topic:Write deny',
  'topic:Write + topic:Write deny literal',
  'topic:All + topic:All deny longer-prefix',
  'topic:All literal + group:All literal + txn:All literal',
  'topic:All wildcard + group:All wildcard + txn:All wildcard',
  'topic:All star-prefix',
  'topic:Read anyone + group:Read anyone',
  'topic:All + topic:Read deny anyone',
  onEveryResource('group-principal'),
  onEveryResource('upper-case'),
  onEveryResource('from=127.0.0.1'),
  onEveryResource('from=127.0.0.2'),
  'topic:All + cluster:All + topic:All deny from=127.0.0.1 + cluster:All deny from=127.0.0.1',
  'topic:All + cluster:All + topic:All deny from=127.0.0.2 + cluster:All deny from=127.0.0.2',
]

/** An entry of CreateAcls. @param {string} text @param {string} user */
export function aclOf(text, user) {
  const [resource, operation, ...options] = text.split(/[: ]/)
  const has = (option) => options.includes(option)
  const prefix = has('star-prefix') ? '*' : has('longer-prefix') ? `${user}-` : user
  const userName = has('anyone') ? '*' : has('upper-case') ? user.toUpperCase() : user
  return {
    resourceType: resourceTypes[resource],
    resourceName: has('wildcard') ? '*' : resource === 'cluster' ? 'kafka-cluster' : prefix,
    resourcePatternType: resource === 'cluster' || has('literal') || has('wildcard') ? patternTypes.literal : patternTypes.prefixed,
    principal: `${has('group-principal') ? 'Group' : 'User'}:${userName}`,
    host: options.find((option) => option.startsWith('from='))?.slice('from='.length) ?? '*',
    operation: operations.indexOf(operation),
    permissionType: has('deny') ? permissions.deny : permissions.allow,
  }
}

export const scenarios = names.map((name, index) => {
  const user = `s${String(index).padStart(2, '0')}`
  // A super user is not subject to any ACL, not even to this one.
  const texts = { 'no ACL': [], 'super user': ['topic:All deny'] }[name] ?? name.split(' + ')
  return { name, user, acls: texts.map((text) => aclOf(text, user)) }
})
