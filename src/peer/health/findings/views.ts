// What each cause of a finding means for `wait` and for `risk`. The table must name every cause, so neither can overlook one. Pure.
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
const ofProofs = {}

const unchecked = (why: string): RiskFinding => findingOf('unchecked', 'unknown', { why })

const named = (paths: readonly string[], files = paths.length): Pick<WaitReason, 'files' | 'paths'> => ({
  files,
  paths: paths.slice(0, waitLimits.pathsNamed),
})

function lost(kind: RiskFinding['kind'], paths: readonly string[], count = paths.length): RiskFinding | undefined {
  return count > 0 ? findingOf(kind, 'loss', { count, items: paths.slice(0, riskLimits.itemsMax).sort() }) : undefined
}

const unreadable: View<'unreadable' | 'asleep'> = {
  risk: ({ lost: { files, paths, away } }) =>
    files === 0
      ? undefined
      : {
          ...lost('files', paths, files)!,
          severity: away.length > 0 ? 'unknown' : 'loss',
          obstacles: away.map((peerId) => ({ reason: 'offline', peerId })),
          unreadable: true,
        },
}

const staged: View<'stuck' | 'staged'> = {
  wait: ({ mount: { path, staged, open, stagedWhy: why } }) => ({
    kind: why ? 'staged' : open > 0 ? 'changing' : 'scanning',
    files: staged ?? undefined,
    paths: [path],
    why,
  }),
  risk: ({ mount: { staged, stagedWhy: why } }) =>
    findingOf('staged', staged ? 'loss' : 'unknown', { count: staged ?? 0, why }),
  isLocal: true,
}

const views: { [C in Cause]: View<C> } = {
  excluded: {
    wait: ({ trouble }) => ({ kind: 'excluded', why: `${trouble.what}; ${trouble.mend}` }),
    risk: ({ trouble }) => unchecked(trouble.what),
  },
  unmet: { risk: () => unchecked(unmetText) },
  catalog: { risk: () => unchecked(lostCatalogText) },
  lock: { wait: () => ({ kind: 'failing', why: incompleteLockText }), risk: () => unchecked(incompleteLockText) },
  unreadable,
  asleep: unreadable,
  doubt: {
    wait: ({ doubt, unreached }) => {
      if (doubt === 'silence') return { kind: 'unreached', peers: [...unreached] }
      return doubt === 'records' ? { kind: 'untracked', why: doubts.records } : { kind: 'asking' }
    },
  },
  stuck: staged,
  staged,
  // The next two causes have no `risk` view, because `risk` lists the local files of mounts itself.
  stranded: { wait: ({ mount }) => ({ kind: 'unshareable', ...named(mount.stranded!), why: strandedAdvice(mount) }) },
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
    wait: ({ paths, files }) => ({ kind: 'held', ...named(paths, files) }),
    risk: ({ paths, files }) => lost('unshareable', paths, files),
    isLocal: true,
  },
  unshareable: {
    wait: ({ paths, why }) => ({ kind: 'unshareable', ...named(paths), why }),
    risk: ({ paths }) => lost('unshareable', paths),
    isLocal: true,
  },
  localChanges: {
    wait: ({ changes }) => ({ kind: 'localChanges', ...named(changes.map(({ path }) => path)) }),
    risk: ({ changes }) =>
      lost(
        'localChanges',
        changes.flatMap(({ path, change }) => (change === 'deleted' ? [] : path)),
      ),
    isLocal: true,
  },
  // Recent changes have no `wait` view, because `wait` covers only the changes that were made before it began.
  recent: { risk: ({ files }) => findingOf('unscanned', 'unknown', { count: files }), isLocal: true },
  onlyStorage: ofProofs,
  sparse: ofProofs,
  onlyMachine: ofProofs,
  blocked: ofProofs,
  single: ofProofs,
  copying: ofProofs,
  awaited: ofProofs,
  pinsShort: ofProofs,
  pinsSingle: ofProofs,
  pinsCopying: ofProofs,
  offline: ofProofs,
  sleepers: ofProofs,
  unconnected: ofProofs,
  hidden: ofProofs,
  versions: ofProofs,
  offSite: ofProofs,
  offSitePending: ofProofs,
  offSiteEnded: ofProofs,
  uncounted: ofProofs,
  // `risk` checks recovery kits itself for the assumed loss, through kits/papers.ts.
  kitOutdated: {},
  keyUnprinted: {},
  // An access key that has stopped working does not affect what the loss of a machine would destroy.
  keyEnded: {},
}

const viewOf = <C extends Cause>({ cause }: Finding<C>): View<C> => views[cause]

const inFolder = ({ folder }: Finding): { folder?: string } => (folder === undefined ? {} : { folder })

export function waitReasonsOf(findings: readonly Finding[]): WaitReason[] {
  return findings.flatMap((one) => {
    const reason = viewOf(one).wait?.(one)
    return reason ? { ...reason, ...inFolder(one) } : []
  })
}

export function risksOf(findings: readonly Finding[], { isSelfLost }: { isSelfLost: boolean }): RiskFinding[] {
  return findings.flatMap((one) => {
    const { risk, isLocal } = viewOf(one)
    const found = isLocal && !isSelfLost ? undefined : risk?.(one)
    return found ? { ...found, ...inFolder(one) } : []
  })
}
