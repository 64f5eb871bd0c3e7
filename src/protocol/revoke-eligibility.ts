import { PrivateField } from './private-field.ts'

/**
 * In a partition of an AlterPartition request: the leader is about to acknowledge records that only its ISR has, so no other replica may
 * count as complete (decision 0201). A controller that has applied this repeats the field in its result.
 */
export const revokeEligibilityField = new PrivateField('RevokeEligibility', {})
