// The assumptions of a drill (`potluck kit check`), which tests whether a recovery kit would restore the private
// folders from their *holders*, the machines that store them. A kit is needed when this machine and its *zone* (such as
// its house) are lost, so only the other holders' answers count. The answers of the machines assumed lost only show
// what there is to restore.
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import type { PeerId } from '../../core/peer.ts'
import { zoneNamed } from '../findings/subject.ts'
import type { Online } from '../node/online.ts'
import type { Contents } from './contents.ts'
import type { KitFolder } from './kit-folder.ts'

/** The machines assumed lost with this one: its whole zone if the cluster has another, and otherwise only itself. */
export function lostWithThis(online: Pick<Online, 'components'>): PeerId[] {
  const { members } = online.components
  const ownZone = members.member(members.self)?.zone ?? ''
  const zonePeers = zoneNamed(online, ownZone)?.peers ?? []
  const hasOtherZone = members.members().some(({ peer, state }) => state !== 'left' && !zonePeers.includes(peer))

  return hasOtherZone && zonePeers.length > 0 ? zonePeers : [members.self]
}

/**
 * The machines that a drill assumes lost: none if this is a storage machine or the kit belongs to another cluster. The
 * cluster is identified by the holders that answered, since this machine's ledger may not have the kit yet.
 */
export function lostInDrill(online: Pick<Online, 'components'>, holders: readonly { peer: PeerId }[]): PeerId[] {
  const { ledger, members } = online.components
  const isOurs = holders.some(({ peer }) => members.member(peer) !== undefined)
  return isOurs && ledger.roleOf(members.self) !== 'storage' ? lostWithThis(online) : []
}

/** The CID of the state that this machine has published, by folder ID. */
export type Published = ReadonlyMap<string, CID | null | undefined>

export function publishedHere({ folders }: Pick<Online, 'folders'>): Published {
  const writableFolders = folders?.all().filter(({ access, options }) => access === 'write' && !options.isPaused) ?? []
  return new Map(writableFolders.map(({ options, replication }) => [options.id, replication.head().grouped]))
}

/**
 * Whether the holders lack this machine's latest state. A holder that the members cannot reach may still answer a kit,
 * with a complete but older folder. `ownStates`: the published states before and after the holders were asked.
 */
function isBehind({ id, records }: KitFolder, ownStates: readonly Published[]): boolean {
  return ownStates.every((states) => {
    const published = states.get(id)
    return published && !records.states.some((known) => known.equals(published))
  })
}

/**
 * What a restore would lack. `surviving`: the contents according to the surviving holders alone; undefined if none
 * has answered. Pure.
 */
export function problemsWithout(
  all: Contents,
  surviving: Contents | undefined,
  ownStates: readonly Published[],
): Sentence[] {
  const problemsWithAllHolders = problemsIn(all)
  if (problemsWithAllHolders.length > 0 || all.folders.length === 0) return problemsWithAllHolders

  if (!surviving)
    return [
      advise`the kit reaches only machines that would be lost with this one. If a machine with copies elsewhere is off, start it; if it has moved or joined since the kit was made, make a new kit with '${commands.kitCreate()}'; otherwise add a machine with '${commands.inviteStorage()}'`,
    ]

  const unknownFolders = all.folders.filter(({ id }) => !surviving.folders.some((folder) => folder.id === id))
  const outdatedFolders = surviving.folders.filter((folder) => !folder.problem && isBehind(folder, ownStates))
  const problems = [
    ...problemsIn(surviving),
    ...outdatedFolders.map(
      ({ name }) =>
        advise`${name}: its latest changes have not reached the other machines; run '${commands.wait()}' first`,
    ),
    ...unknownFolders.map(({ name }) => `${name}: no machine that answered knows this folder`),
  ]

  return problems.map((problem) => `without the machines that would be lost with this one, ${problem}`)
}

function problemsIn({ folders, problems }: Contents): Sentence[] {
  const incomplete = folders.filter(({ problem }) => problem)
  return [...incomplete.map(({ name, problem }) => advise`${name}: ${problem}`), ...problems]
}
