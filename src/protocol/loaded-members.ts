import { PrivateField } from './private-field.ts'

/** In a DescribeGroups request: omit the members that have joined since this coordinator loaded their group (decision 0076). */
export const onlyLoadedMembersField = new PrivateField('OnlyLoadedMembers', {})
