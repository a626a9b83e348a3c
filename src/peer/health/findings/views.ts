// A finding is a reason why content is not safe. This file says what each cause of a finding means for the commands
// `wait` and `risk`; that is its view. The table must name every cause, so neither command can overlook one.
import type { MountInfo } from '../../../api/mounts.ts'
import type { RiskFinding } from '../../../api/risk.ts'
import type { WaitReason } from '../../../api/wait.ts'
import { strandedAdvice } from '../../mounts/text.ts'
import { waitLimits } from '../../operations/wait/limits.ts'
import { findingOf } from '../risk/decide.ts'
import { riskLimits } from '../risk/limits.ts'
import type { Cause, Finding } from './causes.ts'
import { doubts, incompleteLockText, lostCatalogText, unmetText } from './sentences.ts'

interface View<C extends Cause> {
  /**
   * Turns the finding into a reason for `wait` to continue or fail. If omitted, the finding itself does not hold up
   * `wait`.
   */
  wait?: (finding: Finding<C>) => WaitReason
  /** The finding's entry in the risk report. With `isLocal`, it applies only if this machine is assumed to be lost. */
  risk?: (finding: Finding<C>) => RiskFinding | undefined
  isLocal?: true
}

/**
 * For causes that need no view, because `wait` and `risk` evaluate the same proofs in more detail: `wait` for each
 * folder and pin, and `risk` for each file and the assumed loss.
 */
const coveredByProofs = {}

function uncheckedRisk(why: string): RiskFinding {
  return findingOf('unchecked', 'unknown', { why })
}

/** The risk of losing `count` files, of which `paths` may list only some. */
function lossOf(kind: RiskFinding['kind'], paths: readonly string[], count = paths.length): RiskFinding | undefined {
  if (count === 0) return undefined

  const items = paths.slice(0, riskLimits.itemsMax).sort()
  return findingOf(kind, 'loss', { count, items })
}

/** The number of files that hold up `wait`, and the first few of their paths. */
function awaitedFiles(paths: readonly string[], files = paths.length): Pick<WaitReason, 'files' | 'paths'> {
  return { files, paths: paths.slice(0, waitLimits.pathsNamed) }
}

const unreadable: View<'unreadable' | 'asleep'> = {
  risk({ lost: { files, paths, away } }) {
    const loss = lossOf('files', paths, files)
    if (!loss) return undefined

    return {
      ...loss,
      severity: away.length > 0 ? 'unknown' : 'loss',
      obstacles: away.map((peerId) => ({ reason: 'offline', peerId })),
      unreadable: true,
    }
  },
}

const staged: View<'stuck' | 'staged'> = {
  wait({ mount }) {
    return { kind: waitKindOf(mount), files: mount.staged ?? undefined, paths: [mount.path], why: mount.stagedWhy }
  },
  risk({ mount }) {
    const severity = mount.staged ? 'loss' : 'unknown'
    return findingOf('staged', severity, { count: mount.staged ?? 0, why: mount.stagedWhy })
  },
  isLocal: true,
}

function waitKindOf({ stagedWhy, open }: MountInfo): WaitReason['kind'] {
  if (stagedWhy) return 'staged'

  return open > 0 ? 'changing' : 'scanning'
}

const views: { [C in Cause]: View<C> } = {
  excluded: {
    wait: ({ trouble }) => ({ kind: 'excluded', why: `${trouble.what}; ${trouble.mend}` }),
    risk: ({ trouble }) => uncheckedRisk(trouble.what),
  },
  unmet: { risk: () => uncheckedRisk(unmetText) },
  catalog: { risk: () => uncheckedRisk(lostCatalogText) },
  lock: {
    wait: () => ({ kind: 'failing', why: incompleteLockText }),
    risk: () => uncheckedRisk(incompleteLockText),
  },
  unreadable,
  asleep: unreadable,
  doubt: {
    wait({ doubt, unreached }) {
      if (doubt === 'silence') return { kind: 'unreached', peers: [...unreached] }
      if (doubt === 'records') return { kind: 'untracked', why: doubts.records }
      return { kind: 'asking' }
    },
  },

  stuck: staged,
  staged,

  // The next two causes have no `risk` view, because `risk` lists the local files of mounts itself.
  stranded: {
    wait: ({ mount }) => ({ kind: 'unshareable', ...awaitedFiles(mount.stranded!), why: strandedAdvice(mount) }),
  },
  ignored: {},

  unopened: {
    wait: ({ why }) => ({ kind: 'failed', why }),
    risk: ({ why }) => findingOf('paused', 'unknown', { why }),
    isLocal: true,
  },
  failing: {
    wait: ({ why }) => ({ kind: 'failed', why }),
    risk: ({ why }) => findingOf('unscanned', 'unknown', { why }),
    isLocal: true,
  },
  paused: {
    wait: ({ why }) => ({ kind: 'directory', why }),
    risk: ({ why }) => findingOf('paused', 'unknown', { why }),
    isLocal: true,
  },
  revoked: {
    wait: () => ({ kind: 'revoked' }),
    risk: () => findingOf('paused', 'unknown', { why: 'this machine no longer has access to it' }),
    isLocal: true,
  },
  held: {
    wait: ({ paths, files }) => ({ kind: 'held', ...awaitedFiles(paths, files) }),
    risk: ({ paths, files }) => lossOf('unshareable', paths, files),
    isLocal: true,
  },
  unshareable: {
    wait: ({ paths, why }) => ({ kind: 'unshareable', ...awaitedFiles(paths), why }),
    risk: ({ paths }) => lossOf('unshareable', paths),
    isLocal: true,
  },
  localChanges: {
    wait({ changes }) {
      const paths = changes.map(({ path }) => path)
      return { kind: 'localChanges', ...awaitedFiles(paths) }
    },
    risk({ changes }) {
      const paths = changes.filter(({ change }) => change !== 'deleted').map(({ path }) => path)
      return lossOf('localChanges', paths)
    },
    isLocal: true,
  },

  // Recent changes have no `wait` view, because `wait` covers only the changes that were made before it began.
  recent: {
    risk: ({ files }) => findingOf('unscanned', 'unknown', { count: files }),
    isLocal: true,
  },

  onlyStorage: coveredByProofs,
  sparse: coveredByProofs,
  onlyMachine: coveredByProofs,
  blocked: coveredByProofs,
  single: coveredByProofs,
  copying: coveredByProofs,
  awaited: coveredByProofs,
  pinsShort: coveredByProofs,
  pinsSingle: coveredByProofs,
  pinsCopying: coveredByProofs,
  offline: coveredByProofs,
  sleepers: coveredByProofs,
  unconnected: coveredByProofs,
  hidden: coveredByProofs,
  versions: coveredByProofs,
  offSite: coveredByProofs,
  offSitePending: coveredByProofs,
  offSiteEnded: coveredByProofs,
  uncounted: coveredByProofs,

  // `risk` checks recovery kits itself for the assumed loss, through kits/papers.ts.
  kitOutdated: {},
  keyUnprinted: {},

  // An access key that has stopped working does not affect what the loss of a machine would destroy.
  keyEnded: {},
}

function viewOf<C extends Cause>({ cause }: Finding<C>): View<C> {
  return views[cause]
}

function withFolder<T>(entry: T, { folder }: Finding): T {
  return folder === undefined ? entry : { ...entry, folder }
}

export function waitReasonsOf(findings: readonly Finding[]): WaitReason[] {
  const reasons: WaitReason[] = []

  for (const finding of findings) {
    const reason = viewOf(finding).wait?.(finding)
    if (reason) reasons.push(withFolder(reason, finding))
  }

  return reasons
}

export function risksOf(findings: readonly Finding[], { isSelfLost }: { isSelfLost: boolean }): RiskFinding[] {
  const risks: RiskFinding[] = []

  for (const finding of findings) {
    const view = viewOf(finding)
    if (view.isLocal && !isSelfLost) continue

    const risk = view.risk?.(finding)
    if (risk) risks.push(withFolder(risk, finding))
  }

  return risks
}
