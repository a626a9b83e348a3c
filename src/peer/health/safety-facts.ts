// Gathers the facts about the copies of all pins and folders, from which findings/list.ts computes the findings.
// It queries every online member.
import type { Abortable } from '../../base/abort.ts'
import type { Shortage } from '../../content/pins/ports.ts'
import { joinOnOneSite } from '../../content/pins/verdict.ts'
import type { Store } from '../../content/store/open.ts'
import type { Member } from '../../core/member.ts'
import { times } from '../../core/times.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { missingAdmission } from '../node/access/give-role.ts'
import type { Circle } from '../node/circles.ts'
import { hasMetNobody } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import { copiesOfFolder, type FolderCopies } from './findings/folder-copies.ts'
import { lostContent } from './lost.ts'
import { hasSites, offSiteOf, type SiteFacts } from './off-site.ts'
import type { SafetyFacts } from './safety.ts'

const countStorers = ({ membership }: Circle): number =>
  membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0).length

/** Collects totals for the whole cluster, and details for the folders that are open here. */
export async function safetyFacts(
  { components, folders, machines: { names } }: Pick<Online, 'components' | 'folders' | 'machines'>,
  { hasLostCatalog, except }: Pick<Store, 'hasLostCatalog'> & Pick<SiteFacts, 'except'>,
  options: Abortable,
): Promise<SafetyFacts> {
  const { members, pins } = components
  if (members.standing !== 'member') return { replicas: undefined, waiting: undefined, folders: [], machines: 0 }
  // If this machine is not admitted, return without querying: no member would answer, so every query would time out.
  const exclusion = missingAdmission(components)
  if (exclusion) return { replicas: pins.summary(), waiting: undefined, folders: [], machines: 0, exclusion }
  const { readable, vault: everybody } = components.circles
  const isStorage = components.ledger.roleOf(members.self) === 'storage'
  // Skip folders that the cluster does not know and that have no directory here, as after leaving a cluster.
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
    const hasOnlyStorage = !isPrivateId(id) && countStorers(readable) < 2 && countStorers(everybody) > 1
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
    ...(vault ? [vault.shortage(asked)] : []),
  ])
  const waiting = jointShortage(shortages)
  // Look for lost files only in plain content: the groups of private folders do not say which folder they belong to.
  const down = isStorage ? undefined : shortages[0]?.down
  const lost = down ? await lostContent({ components, folders }, down, options) : []
  const replicas = pins.summary()
  const sealed = vault?.summary()
  replicas.pins += sealed?.pins ?? 0
  replicas.reservedBytes += sealed?.reservedBytes ?? 0
  // Refresh the cached software versions of the members, which the list of problems relies on.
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
  return { ...machine, replicas, waiting, offSite, lost, revoked, folders: copies, machines: countStorers(everybody) }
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

/**
 * The missing copies of unencrypted content, except in folders that have since been made private. Those folders are
 * looked up only if something lacks a copy.
 */
async function plainShortage(
  { components: { pins }, folders }: Pick<Online, 'components' | 'folders'>,
  asked: Abortable & { except: readonly string[]; hasSites: boolean },
): Promise<Shortage> {
  const all = await pins.shortage(asked)
  const isShort = all.pins > 0 || all.isCopying || all.sites?.onOne.some(({ isFolder }) => isFolder)
  const replaced = (isShort && (await folders?.conversions.replaced(asked))) || []
  if (replaced.length === 0) return all
  const { sites, ...rest } = await pins.shortage({ ...asked, except: [...asked.except, ...replaced] })
  const onOne = sites?.onOne.filter(({ set = '' }) => !replaced.includes(set)) ?? []
  return { ...rest, ...(sites && { sites: { ...sites, onOne } }) }
}

/** Merges the reports of content that is in only one zone. A merged folder has several sets, but counts once. */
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
    ...(all.some(({ folders }) => folders) && { folders: all.reduce((sum, { folders = 0 }) => sum + folders, 0) }),
    unreached: [...new Set(all.flatMap(({ unreached }) => unreached))],
    ...(all.some(({ isPartial }) => isPartial) && { isPartial: true }),
    isCopying: all.some(({ isCopying }) => isCopying),
    backlogs: all.flatMap(({ backlogs = [] }) => backlogs),
    doubt: all.find(({ doubt }) => doubt)?.doubt,
  }
}
