// Gives the blocks and files of a folder a risk level: `proven`, `unknown` or `loss`. Levels are numbers in that order,
// so the maximum is the worst. A block is as safe as the safest group that lists it, and a file as its worst block.
import type { CID } from 'multiformats/cid'
import { Seen } from '../../../content/files/read/dag.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import type { GroupState } from '../../../content/pins/verdict.ts'
import { impliedBytes } from '../../../core/block.ts'
import { isLeaf } from '../../../core/walk.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { type Check, isOnlyThisMachine } from './evidence.ts'
import { type Exposure, type Level, levels } from './exposure.ts'

/** A group with its level, and the obstacles that keep it from being proven. */
export type RatedGroup = GroupState & Exposure

/** Returns a function that gives a block's risk level. */
export async function blockLevels(
  folder: OpenFolder,
  groups: RatedGroup[],
  check: Check,
): Promise<(cid: CID) => Level> {
  const groupedBlocks = await folder.replication.set.levels(groups, check)
  const isAboutThisMachine = isOnlyThisMachine(check)
  // A block in no group is not replicated. That is a certain loss only for this machine, and if all groups are known.
  const levelIfUngrouped = isAboutThisMachine && groupedBlocks.isComplete ? levels.loss : levels.unknown

  return (cid) => {
    if (impliedBytes(cid)) return levels.proven

    const level = (groupedBlocks.levelOf(cid) as Level | undefined) ?? levelIfUngrouped
    if (level === levels.proven || !isAboutThisMachine) return level

    // A block that is not here is not lost with this machine.
    return groupedBlocks.isHere(cid) ? level : levels.proven
  }
}

/** The worst level among the blocks of a file. */
export async function levelOfContent(
  { replication, state }: OpenFolder,
  root: CID,
  levelOf: (cid: CID) => Level,
  { signal }: Check,
): Promise<Level> {
  const toVisit = [root]
  const seen = new Seen()
  let worst: number = levels.proven

  // A block that cannot be read is no error here, unless the check was aborted.
  const ignoreUnlessAborted = (): void => signal.throwIfAborted()

  for (let cid = toVisit.pop(); cid && worst < levels.loss; cid = toVisit.pop()) {
    worst = Math.max(worst, levelOf(cid))
    if (isLeaf(state.reader, cid) || !seen.add(cid)) continue

    // Probe first, because fetching a block that no member has would wait until the timeout.
    const isAbsent = !impliedBytes(cid) && (await replication.set.probe([cid], { signal })).absent.length > 0
    const block = isAbsent ? undefined : await state.reader.get(cid, { signal }).catch(ignoreUnlessAborted)
    if (block) toVisit.push(...linksOf(block))
    else worst = Math.max(worst, levels.unknown)
  }

  return worst as Level
}
