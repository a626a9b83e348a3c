// Gathers what the safety model knows about the copies of all pins and folders.
// It asks every member that is here.
import type { Abortable } from '../../base/abort.ts'
import type { Member } from '../../core/member.ts'
import { times } from '../../core/times.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { missingAdmission } from '../node/access/give-role.ts'
import type { Circle } from '../node/circles.ts'
import { hasMetNobody } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import { joinOnOneSite } from '../../content/pins/one-site.ts'
import type { Shortage } from '../../content/pins/ports.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Store } from '../../content/store/open.ts'
import { copiesOfFolder, type FolderCopies } from './findings/folder-copies.ts'
import { lostContent } from './lost.ts'
import { hasSites, offSiteOf, type SiteFacts } from './off-site.ts'
import type { SafetyFacts } from './safety.ts'

const ableIn = ({ membership }: Circle): number =>
  membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0).length

/** What is known of the copies of everything, and of folders that are open here. */
export async function safetyFacts(
  { components, folders, machines: { names } }: Pick<Online, 'components' | 'folders' | 'machines'>,
  { hasLostCatalog, except }: Pick<Store, 'hasLostCatalog'> & Pick<SiteFacts, 'except'>,
  options: Abortable,
): Promise<SafetyFacts> {
  const { members, pins } = components
  if (members.standing !== 'member') return { replicas: undefined, waiting: undefined, folders: [], machines: 0 }
  // No member would answer, so each question would wait for its deadline.
  const exclusion = missingAdmission(components)
  if (exclusion) return { replicas: pins.summary(), waiting: undefined, folders: [], machines: 0, exclusion }
  const { readable, vault: everybody } = components.circles
  const isStorage = components.ledger.roleOf(members.self) === 'storage'
  // After leaving a cluster, a folder without a directory has nothing here.
  const here = (folders?.all() ?? []).filter(({ isKnown, options }) => isKnown !== false || options.path !== undefined)
  const hasAccess = ({ access }: OpenFolder): boolean => access !== 'none' && !isStorage
  const open = here.filter(hasAccess)
  const revoked = here.flatMap((one) => (hasAccess(one) || one.options.path === undefined ? [] : one.options.name))
  const copiesOf = async ({
    options: { name, id },
    replication,
    others,
    disk,
    state,
  }: OpenFolder): Promise<FolderCopies> => {
    const isExpected = others.some(({ peer }) => pins.awayMs(peer) > 0 && pins.awayMs(peer) < times.folderAwayMs)
    const verdict = await replication.status(options)
    const copies = copiesOfFolder(name, verdict, { isExpected })
    const { keeps } = state.roots
    const hasOnlyStorage = !isPrivateId(id) && ableIn(readable) < 2 && ableIn(everybody) > 1
    return {
      ...copies,
      hasOnlyStorage,
      awaitsKeys: folders?.conversions.obstacleOf(id)?.waitingFor === 'access',
      isPrivate: isPrivateId(id),
      lostVersions: verdict.lost?.versions,
      isSparse: keeps !== 'all',
      hasDirectory: keeps !== 'nothing',
      disk: disk.status(),
    }
  }
  const placed = everybody.membership.view().members.map((one) => ({ ...one, name: names.get(one.peer) ?? one.peer }))
  const asked = { ...options, except: open.flatMap(({ ids }) => ids), hasSites: hasSites(placed) }
  const vault = components.vault()?.pins
  const shortages = await Promise.all([
    ...(isStorage ? [] : [plainShortage({ components, folders }, asked)]),
    ...(vault ? [vault.waiting(asked)] : []),
  ])
  const waiting = jointShortage(shortages)
  // The groups of private folders do not say which folder they belong to.
  const down = isStorage ? undefined : shortages[0]?.down
  const lost = down ? await lostContent({ components, folders }, down, options) : []
  const [replicas, sealed] = [pins.summary(), vault?.summary()]
  replicas.pins += sealed?.pins ?? 0
  replicas.reservedBytes += sealed?.reservedBytes ?? 0
  // The list of problems goes by what members said last about their release.
  if (open.some(({ state }) => state.state.form >= 3)) await pins.pool.upgrades.withoutForm3(options)
  const copies = await Promise.all(open.map(copiesOf))
  const machine = {
    isStorage,
    isOnlyReader: readable.membership.members().every(({ peer, state }) => peer === members.self || state === 'left'),
    isOnlyPrivateShort: shortages[0]?.pins === 0,
    hasMetNobody: hasMetNobody(components),
    hasLostCatalog,
    unopened: folders?.unopened() ?? [],
    ...storerFacts(members.members(), names),
  }
  const offSite = offSiteOf({ members: placed, except, ...siteFacts(shortages, open) })
  return { ...machine, replicas, waiting, offSite, lost, revoked, folders: copies, machines: ableIn(everybody) }
}

function storerFacts(
  members: readonly Member[],
  names: Online['machines']['names'],
): Pick<SafetyFacts, 'isStorerAway' | 'withoutCapacity'> {
  const joined = members.filter(({ state }) => state === 'joined')
  return {
    isStorerAway: joined.some(({ capacity, liveness }) => capacity > 0 && liveness !== 'alive'),
    withoutCapacity: joined.filter(({ capacity }) => capacity === 0).map(({ peer }) => names.get(peer) ?? peer),
  }
}

/** Without the folders that have been made private. Those are looked up only if something lacks a copy. */
async function plainShortage(
  { components: { pins }, folders }: Pick<Online, 'components' | 'folders'>,
  asked: Abortable & { except: readonly string[]; hasSites: boolean },
): Promise<Shortage> {
  const all = await pins.waiting(asked)
  const isShort = all.pins > 0 || all.isCopying || all.sites?.onOne.some(({ isFolder }) => isFolder)
  const replaced = (isShort && (await folders?.conversions.replaced(asked))) || []
  if (replaced.length === 0) return all
  const { sites, ...rest } = await pins.waiting({ ...asked, except: [...asked.except, ...replaced] })
  const onOne = sites?.onOne.filter(({ set = '' }) => !replaced.includes(set)) ?? []
  return { ...rest, ...(sites && { sites: { ...sites, onOne } }) }
}

/** Folders that were merged have several sets, and count once. */
function siteFacts(all: readonly Shortage[], open: readonly OpenFolder[]): Pick<SiteFacts, 'onOne' | 'silent'> {
  const found = all
    .flatMap(({ sites }) => sites?.onOne ?? [])
    .map((one) => {
      const { id = one.set, name = one.name } = open.find(({ ids }) => ids.includes(one.set ?? ''))?.options ?? {}
      return { ...one, set: id, name }
    })
  const onOne = joinOnOneSite(found).map((one) => ({
    ...one,
    isPrivate: isPrivateId(one.set ?? ''),
    isNamesake:
      !isPrivateId(one.set ?? '') && open.some(({ isPrivate, options }) => isPrivate && options.name === one.name),
  }))
  return { onOne, silent: all.flatMap(({ sites }) => sites?.silent ?? []) }
}

function jointShortage(all: readonly Shortage[]): Omit<Shortage, 'down' | 'sites'> {
  return {
    pins: all.reduce((sum, { pins }) => sum + pins, 0),
    reasons: all.flatMap(({ reasons }) => reasons),
    unreached: [...new Set(all.flatMap(({ unreached }) => unreached))],
    ...(all.some(({ isPartial }) => isPartial) && { isPartial: true }),
    isCopying: all.some(({ isCopying }) => isCopying),
    doubt: all.find(({ doubt }) => doubt)?.doubt,
  }
}
