// Collects the activity list, newest first, from the events of machines, folders, pins and copies.
import type { Happening } from '../../../api/overview.ts'
import type { PinInfo } from '../../../api/pins.ts'
import { untilGap } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { changesIn } from '../../../folders/map/history.ts'
import { operationLimits } from '../../ground/limits.ts'
import { isStorageHome } from '../../ground/role-guard.ts'
import type { Online } from '../../node/online.ts'
import { copyHappenings, type Subject } from './copy-events.ts'
import { namedSubjects, unnamedSubject } from './copy-subjects.ts'
import type { GatherOptions } from './gathering.ts'
import { inFolder, type Kept, keptOf, ofMachine, pinAddedEntries, pinRemovedEntry } from './happenings.ts'
import type { MachineLog } from './machine-log.ts'
import type { OverviewDeps } from './overview-deps.ts'

type ActivityQuery = GatherOptions & { most: number; isVerbose: boolean }

export async function* listActivity(
  deps: OverviewDeps,
  machines: MachineLog,
  { most, isVerbose, onIncomplete, signal }: ActivityQuery,
): AsyncGenerator<Happening> {
  const online = deps.online()
  const nameOf = (peer: PeerId) => online?.machines.names.get(peer) ?? peer
  const copyEvents = (subjectOf: (id: string) => Subject): Happening[] =>
    copyHappenings(deps.store.pins.log.entries(), { self: online?.components.members.self, nameOf, subjectOf })

  if (await isStorageHome(deps)) {
    if (isVerbose) yield* copyEvents(unnamedSubject).slice(0, most)
    return
  }

  const members = online?.components.members.members() ?? []
  const ofMachines = machines.withNewJoins(members).map((event) => ofMachine(event, nameOf))
  const ofFolders = await folderHappenings(online)
  const { ofPins, pinLabels } = await pinHappenings(deps, online, nameOf, { isVerbose, onIncomplete, signal })
  const ofCopies = isVerbose ? copyEvents(await namedSubjects(online?.folders, pinLabels, { signal })) : []

  const happenings = [...ofMachines, ...ofFolders, ...ofPins, ...ofCopies]
  yield* happenings.sort(newestFirst).slice(0, most)
}

/** The additions and removals of pins. With `isVerbose`, also all their labels, to name them in other events. */
async function pinHappenings(
  deps: OverviewDeps,
  online: Online | undefined,
  nameOf: (peer: PeerId) => string,
  { isVerbose, onIncomplete, signal }: Omit<ActivityQuery, 'most'>,
) {
  // Skip the pins of open folders, whose changes are listed file by file.
  const folderNames = new Set(online?.folders?.all().map(({ options }) => options.name))
  const isOfFolder = ({ label }: PinInfo) => folderNames.has(label ?? '')
  const pinLabels: Pick<PinInfo, 'cid' | 'label'>[] = []

  // `untilGap` ends a listing at the first part that cannot be read, and reports that to `onIncomplete`.
  const addedPins: Kept[] = []
  for await (const pin of untilGap(deps.pins({ signal }), onIncomplete)) {
    const addedPin = !isOfFolder(pin) && keptOf(pin)
    if (addedPin) addedPins.push(addedPin)
    if (isVerbose) pinLabels.push({ cid: pin.cid, label: pin.label })
  }
  const ofPins: Happening[] = [...pinAddedEntries(addedPins, nameOf)]

  for await (const pin of untilGap(deps.pins({ signal, removed: true }), onIncomplete)) {
    const removal = !isOfFolder(pin) && pinRemovedEntry(pin)
    if (removal) ofPins.push(removal)
    if (isVerbose) pinLabels.push({ cid: pin.cid, label: pin.label })
  }

  return { ofPins, pinLabels }
}

/** The latest changes in the folders that are open here. */
async function folderHappenings(online: Online | undefined): Promise<Happening[]> {
  const most = operationLimits.activityChangesRead
  const happenings: Happening[] = []

  for (const { options, state } of online?.folders?.all() ?? []) {
    const changes = await changesIn(state.nodes, state.state.top, { most })
    happenings.push(...inFolder(options.name, changes, { isAll: changes.length < most }))
  }

  return happenings
}

function newestFirst(a: Happening, b: Happening): number {
  if (a.at === b.at) return 0
  return a.at < b.at ? 1 : -1
}
