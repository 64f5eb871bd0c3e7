import { PrivateField } from './private-field.ts'

/** In a DescribeGroups request: omit the members that have joined since this coordinator loaded their group (kafkajs-rejoin.ts). */
export const onlyLoadedMembersField = new PrivateField('OnlyLoadedMembers', {})
