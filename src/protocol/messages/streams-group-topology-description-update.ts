import { array, int16, int32, int8, message, string, struct, structs } from '../schema.ts'

/** The processor graph of an application (KIP-1331). StreamsGroupDescribe has the same fields from version 1. */
export function topologyDescription<const V extends '0+' | '1+'>(versions: V) {
  const node = {
    name: string(versions),
    nodeType: int8(versions),
    sourceTopics: array(versions, 'string'),
    sinkTopic: string(versions, { nullable: versions, default: null }),
    stores: array(versions, 'string'),
    successors: array(versions, 'string'),
  }
  return {
    subtopologies: structs(versions, { subtopologyId: string(versions), nodes: structs(versions, node) }),
    globalStores: structs(versions, { source: struct(versions, node), processor: struct(versions, node) }),
  }
}

export const streamsGroupTopologyDescriptionUpdateRequest = message(
  'StreamsGroupTopologyDescriptionUpdateRequest',
  93,
  { versions: '0', flexible: '0+' },
  {
    groupId: string('0+'),
    memberId: string('0+'),
    topologyEpoch: int32('0+'),
    topologyDescription: struct('0+', topologyDescription('0+')),
  },
)

export const streamsGroupTopologyDescriptionUpdateResponse = message(
  'StreamsGroupTopologyDescriptionUpdateResponse',
  93,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
  },
)
