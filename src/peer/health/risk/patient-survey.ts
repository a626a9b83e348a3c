// Reports on a folder's groups (its lists of replicated blocks) after waiting, for a limited time, for the copies that
// are on their way. Without the wait, a folder that is being written to would always seem to be at risk.
import type { GroupState } from '../../../content/pins/verdict.ts'
import { isAwaitingCopy } from '../../../content/pins/verdict.ts'
import { includes } from '../../../folders/map/join.ts'
import type { State } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { readState } from '../../../folders/state/state.ts'
import type { Check } from './evidence.ts'
import type { Patience } from './patience.ts'

/** `isComplete` in the result means that the groups list every block of `state`, or of a later state of the folder. */
export async function surveyPatiently(
  folder: OpenFolder,
  state: State,
  check: Check,
  pollUntil: Patience,
): Promise<{ states: GroupState[]; isComplete: boolean }> {
  const { set } = folder.replication
  await set.load(check)

  // Wait until the blocks of `state`, or of a state that includes it, have been put into groups.
  const isStateInGroups = await pollUntil(async () => {
    for (const root of await set.groupedStates(check)) {
      const grouped = await readState(folder.state.reader, root, check)
      if (includes(grouped, state)) return true
    }
    return false
  })

  const survey = await set.survey(check)
  const groupsByKey = new Map(survey.states.map((group) => [group.key, group]))
  const isAwaited = (group: GroupState | undefined): boolean => {
    if (!group) return false
    const isEmpty = group.pin?.group.blocks === 0
    return !isEmpty && isAwaitingCopy(group, check.self)
  }

  // Wait until no group awaits a copy. Once a group has one, its report is kept, so that later writes do not count.
  await pollUntil(async () => {
    for (const fresh of await set.states(check)) {
      if (isAwaited(groupsByKey.get(fresh.key))) groupsByKey.set(fresh.key, fresh)
    }
    return !groupsByKey.values().some(isAwaited)
  })

  // `survey.isComplete` is about the folder's newest state, which may have writes that are in no group yet. Only
  // `state` matters here. `survey.isIntact` says that no group was missed, and that none lacks blocks.
  const coversState = isStateInGroups && survey.isIntact
  return { states: [...groupsByKey.values()], isComplete: survey.isComplete || coversState }
}
