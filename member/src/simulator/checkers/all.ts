// Creates the checkers that every run uses. Callers add the checkers of election safety and lease
// times themselves, because they read those checkers' counts.

import { Acknowledged } from './acknowledged.ts'
import { AlarmsObeyed } from './alarms-obeyed.ts'
import { ResponseDeadlines } from './response-deadlines.ts'
import type { Checker } from './checker.ts'
import { ClientHistory } from './client-history.ts'
import { CommitRule } from './commit-rule.ts'
import { CommittedLog } from './committed-log.ts'
import { CoreInvariants } from './core-invariants.ts'
import { FeatureLevel } from './feature-level.ts'
import { ForgottenDisk } from './forgotten-disk.ts'
import { Limits } from './limits.ts'
import { LogMatching } from './log-matching.ts'
import { Monotone } from './monotone.ts'
import { OneCluster } from './one-cluster.ts'
import { PeerUrls } from './peer-urls.ts'
import { PreVote } from './pre-vote.ts'
import { ReadRule } from './read-rule.ts'
import { StateMachineSafety } from './state-machine-safety.ts'

export function allCheckers(): readonly Checker[] {
  return [
    new LogMatching(),
    new CommittedLog(),
    new CommitRule(),
    new PreVote(),
    new ReadRule(),
    new StateMachineSafety(),
    new Monotone(),
    new OneCluster(),
    new ForgottenDisk(),
    new FeatureLevel(),
    new PeerUrls(),
    new Limits(),
    new AlarmsObeyed(),
    new ResponseDeadlines(),
    new Acknowledged(),
    new ClientHistory(),
    new CoreInvariants(),
  ]
}
