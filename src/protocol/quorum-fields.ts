// The tagged fields with which the metadata quorum distinguishes its voters from other nodes with their ids (decision 0077).
import { PrivateField } from './private-field.ts'
import { array } from './schema.ts'

/** In a Fetch request for the metadata log: the sender is a broker. */
export const brokerFetchField = new PrivateField('BrokerFetch', {})

/** In a DescribeQuorum response: the voters at whose address a node with another node id or directory id has responded. */
export const replacedVotersField = new PrivateField('ReplacedVoters', { ids: array('0+', 'int32') })
