// What a drill assumes: a kit is needed when this machine is gone, and its house with it. So only the answers of the other holders
// count, and those of the lost machines only show what there is to restore.
import type { CID } from 'multiformats/cid'
import type { PeerId } from '../../core/peer.ts'
import type { Online } from '../node/online.ts'
import { zoneNamed } from '../health/risk/subject.ts'
import type { Contents, KitFolder } from './contents.ts'

/** This machine, and its house if the cluster has another. */
export function lostWithThis(online: Pick<Online, 'components'>): PeerId[] {
  const { members } = online.components
  const house = zoneNamed(online, members.member(members.self)?.zone ?? '')?.peers ?? []
  const hasOtherHouse = members.members().some(({ peer, state }) => state !== 'left' && !house.includes(peer))
  return hasOtherHouse && house.length > 0 ? house : [members.self]
}

/**
 * A storage machine, or one of another cluster, is not what the kit replaces. The holders that have answered tell whose kit it is,
 * since this machine may not have heard of it yet.
 */
export function lostInDrill(online: Pick<Online, 'components'>, holders: readonly { peer: PeerId }[]): PeerId[] {
  const { ledger, members } = online.components
  const isOurs = holders.some(({ peer }) => members.member(peer) !== undefined)
  return isOurs && ledger.roleOf(members.self) !== 'storage' ? lostWithThis(online) : []
}

/** By folder, the state that this machine's head names. */
export type Published = ReadonlyMap<string, CID | null | undefined>

export function publishedHere({ folders }: Pick<Online, 'folders'>): Published {
  const written = folders?.all().filter(({ access, options }) => access === 'write' && !options.isPaused) ?? []
  return new Map(written.map(({ options, replication }) => [options.id, replication.head().grouped]))
}

/** A holder that the members cannot reach may still answer a kit, with a complete but older folder. `own`: before and after the visit. */
function isBehind({ id, records }: KitFolder, own: readonly Published[]): boolean {
  return own.every((states) => states.get(id) && !records.states.some((known) => known.equals(states.get(id))))
}

/** What a restore would lack. `left`: what the surviving holders show; undefined if none has answered. Pure. */
export function problemsWithout(all: Contents, left: Contents | undefined, own: readonly Published[]): string[] {
  const ofFolders = ({ folders }: Contents): string[] =>
    folders.flatMap(({ name, problem }) => (problem ? `${name}: ${problem}` : []))
  const anyway = [...ofFolders(all), ...all.problems]
  if (anyway.length > 0 || all.folders.length === 0) return anyway
  if (!left)
    return [
      "it reaches only machines that would be lost with this one. If a holder elsewhere is off, start it; if it has moved or joined since, make a new kit with 'potluck kit create'; otherwise add one with 'potluck invite --role storage --zone NAME'",
    ]
  const unknown = all.folders.filter(({ id }) => !left.folders.some((one) => one.id === id))
  const behind = left.folders.filter((folder) => !folder.problem && isBehind(folder, own))
  return [
    ...ofFolders(left),
    ...left.problems,
    ...behind.map(({ name }) => `${name}: its latest changes have not reached the holders; run 'potluck wait' first`),
    ...unknown.map(({ name }) => `${name}: no holder knows it`),
  ].map((problem) => `without the machines that would be lost with this one, ${problem}`)
}
