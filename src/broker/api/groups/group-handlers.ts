import type { Handlers } from '../../../network/server/handlers.ts'
import type { AutoTopicCreator } from '../auto-topics.ts'
import { consumerGroupDescribeHandler } from './consumer-group-describe.ts'
import { consumerGroupHeartbeatHandler } from './consumer-group-heartbeat.ts'
import type { GroupHandlersContext } from './context.ts'
import { deleteGroupsHandler } from './delete-groups.ts'
import { describeGroupsHandler } from './describe-groups.ts'
import { findCoordinatorHandler } from './find-coordinator.ts'
import { heartbeatHandler } from './heartbeat.ts'
import { joinGroupHandler } from './join-group.ts'
import { leaveGroupHandler } from './leave-group.ts'
import { listGroupsHandler } from './list-groups.ts'
import { offsetCommitHandler } from './offset-commit.ts'
import { offsetDeleteHandler } from './offset-delete.ts'
import { offsetFetchHandler } from './offset-fetch.ts'
import {
  alterShareGroupOffsetsHandler,
  deleteShareGroupOffsetsHandler,
  shareGroupDescribeHandler,
  shareGroupHeartbeatHandler,
} from './share-groups.ts'
import { streamsGroupDescribeHandler } from './streams-group-describe.ts'
import { streamsGroupHeartbeatHandler } from './streams-group-heartbeat.ts'
import { syncGroupHandler } from './sync-group.ts'
import { txnOffsetCommitHandler } from './txn-offset-commit.ts'

/** The handlers for groups and committed offsets. They share the topic creator with Metadata, so that a topic is not requested twice. */
export function groupHandlers(context: GroupHandlersContext, topicCreator: AutoTopicCreator) {
  return {
    findCoordinator: findCoordinatorHandler(context, topicCreator),
    joinGroup: joinGroupHandler(context),
    syncGroup: syncGroupHandler(context),
    heartbeat: heartbeatHandler(context),
    leaveGroup: leaveGroupHandler(context),
    consumerGroupHeartbeat: consumerGroupHeartbeatHandler(context),
    consumerGroupDescribe: consumerGroupDescribeHandler(context),
    shareGroupHeartbeat: shareGroupHeartbeatHandler(context),
    shareGroupDescribe: shareGroupDescribeHandler(context),
    alterShareGroupOffsets: alterShareGroupOffsetsHandler(context),
    deleteShareGroupOffsets: deleteShareGroupOffsetsHandler(context),
    streamsGroupHeartbeat: streamsGroupHeartbeatHandler(context),
    streamsGroupDescribe: streamsGroupDescribeHandler(context),
    describeGroups: describeGroupsHandler(context),
    listGroups: listGroupsHandler(context),
    deleteGroups: deleteGroupsHandler(context),
    offsetCommit: offsetCommitHandler(context),
    txnOffsetCommit: txnOffsetCommitHandler(context),
    offsetFetch: offsetFetchHandler(context),
    offsetDelete: offsetDeleteHandler(context),
  } satisfies Handlers
}
