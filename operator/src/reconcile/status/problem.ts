// Picks the one word that `kubectl get` shows for what needs attention: the reason of the most
// important condition. An operation that is making progress is not a problem.

import type { ConditionType, Finding, ReasonOf } from '../../api/conditions.ts'

type ProblemReasons = {
  readonly [Type in ConditionType]: readonly [Type, ...ReasonOf<Type>[]]
}[ConditionType]

/** These are in order of importance. */
const PROBLEMS: readonly ProblemReasons[] = [
  ['Conflict', 'NameConflict'],
  ['Degraded', 'ClusterIdMismatch', 'UnknownVoter'],
  ['RecoveryRequired', 'NothingAnswers', 'MajorityLost'],
  ['Bootstrapped', 'ForeignCluster', 'RestoreFailed', 'NothingToAdopt'],
  ['Progressing', 'Rejected'],
  ['QuorumAvailable', 'QuorumLost', 'NoLeader', 'Unobserved'],
  ['ArchiveHealthy', 'StoreReplaced'],
  ['Degraded', 'NoSpace'],
  [
    'MembersHealthy',
    'Corrupt',
    'ForeignCluster',
    'AwaitingReplacement',
    'OOMKilled',
    'MemberDown',
    'MemberNotReady',
    'ApplicationFailing',
    'MemberLagging',
  ],
  ['Progressing', 'Stalled', 'Held'],
  [
    'UpToDate',
    'RolloutPaused',
    'RolledBack',
    'BackupFailed',
    'ConfigurationRefused',
    'NewerRenderer',
  ],
  ['StorageReady', 'ClassMissing'],
  ['Degraded', 'StorageNearFull', 'CertificateExpiring'],
  [
    'TLSReady',
    'Expiring',
    'IssuerNotReady',
    'CertificateInvalid',
    'AuthorityDamaged',
    'Forbidden',
    'NameConflict',
  ],
  [
    'AuthReady',
    'SecretMissing',
    'PasswordMissing',
    'PasswordInvalid',
    'VersionTooOld',
    'PasswordChangedByHand',
    'AccessDenied',
    'AuthRefused',
    'FeatureLevelTooLow',
    'Unreachable',
    'Forbidden',
    'NameConflict',
  ],
  [
    'UsersReady',
    'UserConflict',
    'SecretConflict',
    'SecretNotAccepted',
    'NoCA',
    'SecretMissing',
    'PasswordMissing',
    'PasswordInvalid',
    'FeatureLevelTooLow',
    'Forbidden',
    'Rejected',
    'AuthRefused',
  ],
  ['BackupHealthy', 'BackupFailed', 'VerifyFailed', 'Overdue', 'InvalidSchedule'],
  [
    'ArchiveHealthy',
    'ArchiveUnsupported',
    'ArchiverDown',
    'ArchiveLate',
    'ArchiveFailing',
    'ArchiveGap',
    'ClockSkew',
  ],
  ['TLSReady', 'OldCAExpiring', 'RotationRefused'],
  ['StorageReady', 'QuotaTooLarge'],
  ['ArchiveHealthy', 'ArchiveForked', 'RestoreOverridden'],
]

/** Returns undefined if nothing needs attention. */
export function problemOf(findings: readonly Finding[]): string | undefined {
  // The members are stopping because the user is deleting the cluster.
  if (findings.some(({ type, reason }) => type === 'Progressing' && reason === 'Deleting')) {
    return undefined
  }
  for (const [type, ...reasons] of PROBLEMS) {
    const reason = findings.find((finding) => finding.type === type)?.reason
    if (reasons.some((one) => one === reason)) return reason
  }
  return undefined
}
