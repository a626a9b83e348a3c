// Translates findings (reasons why content is not safe) for the commands `wait` and `risk`. Each command has its own
// labels: a finding with the `cause` 'failing' has the `kind` 'failed' in `wait`, and the `kind` 'unscanned' in `risk`.
// causes.ts defines the causes. The table here must name them all, so neither command can overlook one.
import type { MountInfo } from '../../../api/mounts.ts'
import type { RiskFinding } from '../../../api/risk.ts'
import type { WaitReason } from '../../../api/wait.ts'
import type { Cause, Finding } from '../../findings/causes.ts'
import { strandedAdvice } from '../../mounts/text.ts'
import { riskFinding } from '../risk/decide.ts'
import { riskLimits } from '../risk/limits.ts'
import { waitLimits } from '../wait/limits.ts'
import { clusterNotReachedText, incompleteLockText, lostCatalogText, uncertainCountTexts } from './sentences.ts'

interface Translation<C extends Cause> {
  /** Why `wait` continues or fails. If omitted, the finding itself does not hold up `wait`. */
  wait?: (finding: Finding<C>) => WaitReason
  /** The finding's entry in the report of `risk`, which says what the loss of a machine or zone would destroy. */
  risk?: (finding: Finding<C>) => RiskFinding | undefined
  /** The entry applies only if this machine is among the lost ones. */
  isRiskOnlyIfSelfLost?: true
}

/** Needs no translation, because both commands check the copies themselves: `wait` by folder and pin, `risk` by file. */
const checkedByCommands = {}

function uncheckedRisk(why: string): RiskFinding {
  return riskFinding('unchecked', 'unknown', { why })
}

/** The risk of losing `count` files, of which `paths` may list only some. */
function lossRisk(kind: RiskFinding['kind'], paths: readonly string[], count = paths.length): RiskFinding | undefined {
  if (count === 0) return undefined

  const items = paths.slice(0, riskLimits.itemsMax).sort()
  return riskFinding(kind, 'loss', { count, items })
}

/** The number of files that hold up `wait`, and the first few of their paths. */
function awaitedFiles(paths: readonly string[], files = paths.length): Pick<WaitReason, 'files' | 'paths'> {
  return { files, paths: paths.slice(0, waitLimits.pathsNamed) }
}

const unreadableFiles: Translation<'unreadable' | 'asleep'> = {
  risk({ lost: { files, paths, away: offlinePeers } }) {
    const loss = lossRisk('files', paths, files)
    if (!loss) return undefined

    return {
      ...loss,
      severity: offlinePeers.length > 0 ? 'unknown' : 'loss',
      obstacles: offlinePeers.map((peerId) => ({ reason: 'offline', peerId })),
      unreadable: true,
    }
  },
}

/** Changes that were made in a mount and are not in the folder yet. */
const stagedChanges: Translation<'stuck' | 'staged'> = {
  wait({ mount }) {
    return { kind: waitKindOf(mount), files: mount.staged ?? undefined, paths: [mount.path], why: mount.stagedWhy }
  },
  risk({ mount }) {
    const severity = mount.staged ? 'loss' : 'unknown'
    return riskFinding('staged', severity, { count: mount.staged ?? 0, why: mount.stagedWhy })
  },
  isRiskOnlyIfSelfLost: true,
}

function waitKindOf({ stagedWhy, open: openFiles }: MountInfo): WaitReason['kind'] {
  if (stagedWhy) return 'staged'

  return openFiles > 0 ? 'changing' : 'scanning'
}

const translations: { [C in Cause]: Translation<C> } = {
  excluded: {
    wait: ({ trouble: { what: problem, mend: remedy } }) => ({ kind: 'excluded', why: `${problem}; ${remedy}` }),
    risk: ({ trouble }) => uncheckedRisk(trouble.what),
  },
  unmet: { risk: () => uncheckedRisk(clusterNotReachedText) },
  catalog: { risk: () => uncheckedRisk(lostCatalogText) },
  lock: {
    wait: () => ({ kind: 'failing', why: incompleteLockText }),
    risk: () => uncheckedRisk(incompleteLockText),
  },
  unreadable: unreadableFiles,
  asleep: unreadableFiles, // The machine that has the files is switched off for now.

  // The counts of copies may be incomplete, because a machine does not answer, for example.
  doubt: {
    wait({ doubt: reason, unreached }) {
      if (reason === 'silence') return { kind: 'unreached', peers: [...unreached] }
      if (reason === 'records') return { kind: 'untracked', why: uncertainCountTexts.records }
      return { kind: 'asking' }
    },
  },

  stuck: stagedChanges,
  staged: stagedChanges,

  // The next two causes have no `risk` entry, because `risk` lists the local files of mounts itself.
  stranded: {
    wait: ({ mount }) => ({ kind: 'unshareable', ...awaitedFiles(mount.stranded!), why: strandedAdvice(mount) }),
  },
  ignored: {},

  unopened: {
    wait: ({ why }) => ({ kind: 'failed', why }),
    risk: ({ why }) => riskFinding('paused', 'unknown', { why }),
    isRiskOnlyIfSelfLost: true,
  },
  failing: {
    wait: ({ why }) => ({ kind: 'failed', why }),
    risk: ({ why }) => riskFinding('unscanned', 'unknown', { why }),
    isRiskOnlyIfSelfLost: true,
  },
  paused: {
    wait: ({ why }) => ({ kind: 'directory', why }),
    risk: ({ why }) => riskFinding('paused', 'unknown', { why }),
    isRiskOnlyIfSelfLost: true,
  },
  revoked: {
    wait: () => ({ kind: 'revoked' }),
    risk: () => riskFinding('paused', 'unknown', { why: 'this machine no longer has access to it' }),
    isRiskOnlyIfSelfLost: true,
  },
  held: {
    wait: ({ paths, files }) => ({ kind: 'held', ...awaitedFiles(paths, files) }),
    risk: ({ paths, files }) => lossRisk('unshareable', paths, files),
    isRiskOnlyIfSelfLost: true,
  },
  unshareable: {
    wait: ({ paths, why }) => ({ kind: 'unshareable', ...awaitedFiles(paths), why }),
    risk: ({ paths }) => lossRisk('unshareable', paths),
    isRiskOnlyIfSelfLost: true,
  },
  localChanges: {
    wait({ changes }) {
      const paths = changes.map(({ path }) => path)
      return { kind: 'localChanges', ...awaitedFiles(paths) }
    },
    risk({ changes }) {
      const paths = changes.filter(({ change }) => change !== 'deleted').map(({ path }) => path)
      return lossRisk('localChanges', paths)
    },
    isRiskOnlyIfSelfLost: true,
  },

  // Recent changes have no `wait` entry, because `wait` covers only the changes that were made before it began.
  recent: {
    risk: ({ files }) => riskFinding('unscanned', 'unknown', { count: files }),
    isRiskOnlyIfSelfLost: true,
  },

  oneCopy: checkedByCommands,
  onlyStorage: checkedByCommands,
  sparse: checkedByCommands,
  onlyMachine: checkedByCommands,
  blocked: checkedByCommands,
  single: checkedByCommands,
  copying: checkedByCommands,
  awaited: checkedByCommands,
  pinsShort: checkedByCommands,
  pinsSingle: checkedByCommands,
  pinsCopying: checkedByCommands,
  offline: checkedByCommands,
  sleepers: checkedByCommands,
  unconnected: checkedByCommands,
  hidden: checkedByCommands,
  versions: checkedByCommands,
  offSite: checkedByCommands,
  offSitePending: checkedByCommands,
  offSiteEnded: checkedByCommands,
  uncounted: checkedByCommands,

  // `risk` checks recovery kits itself for the assumed loss, through kits/papers.ts.
  kitOutdated: {},
  keyUnprinted: {},

  // An access key that has stopped working does not affect what the loss of a machine would destroy.
  keyEnded: {},

  // `risk` checks IPNS keys itself, and no wait brings any of these to an end.
  ipnsKeySingle: {},
  ipnsExpired: {},
  ipnsUnkept: {},
}

function translationOf<C extends Cause>({ cause }: Finding<C>): Translation<C> {
  return translations[cause]
}

function withFolder<T>(entry: T, { folder }: Finding): T {
  return folder === undefined ? entry : { ...entry, folder }
}

export function waitReasonsOf(findings: readonly Finding[]): WaitReason[] {
  const reasons: WaitReason[] = []

  for (const finding of findings) {
    const reason = translationOf(finding).wait?.(finding)
    if (reason) reasons.push(withFolder(reason, finding))
  }

  return reasons
}

export function risksOf(findings: readonly Finding[], { isSelfLost }: { isSelfLost: boolean }): RiskFinding[] {
  const risks: RiskFinding[] = []

  for (const finding of findings) {
    const translation = translationOf(finding)
    if (translation.isRiskOnlyIfSelfLost && !isSelfLost) continue

    const risk = translation.risk?.(finding)
    if (risk) risks.push(withFolder(risk, finding))
  }

  return risks
}
