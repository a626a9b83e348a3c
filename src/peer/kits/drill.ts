// The assumptions of a drill (`potluck kit check`). A kit is needed when this machine and its zone are lost, so only
// the other holders' answers count. The answers of the machines assumed lost only show what there is to restore.
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { PeerId } from '../../core/peer.ts'
import { zoneNamed } from '../health/risk/subject.ts'
import type { Online } from '../node/online.ts'
import type { Contents, KitFolder } from './contents.ts'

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
  const written = folders?.all().filter(({ access, options }) => access === 'write' && !options.isPaused) ?? []
  return new Map(written.map(({ options, replication }) => [options.id, replication.head().grouped]))
}

/**
 * Whether the holders lack this machine's latest state. A holder that the members cannot reach may still answer a kit,
 * with a complete but older folder. `own`: the published states before and after the survey.
 */
function isBehind({ id, records }: KitFolder, own: readonly Published[]): boolean {
  return own.every((states) => {
    const published = states.get(id)
    return published && !records.states.some((known) => known.equals(published))
  })
}

/**
 * What a restore would lack. `left`: the contents according to the surviving holders alone; undefined if none has
 * answered. Pure.
 */
export function problemsWithout(all: Contents, left: Contents | undefined, own: readonly Published[]): string[] {
  const anyway = problemsIn(all)
  if (anyway.length > 0 || all.folders.length === 0) return anyway

  if (!left)
    return [
      `the kit reaches only machines that would be lost with this one. If a machine with copies elsewhere is off, start it; if it has moved or joined since the kit was made, make a new kit with '${commands.kitCreate()}'; otherwise add a machine with '${commands.inviteStorage()}'`,
    ]

  const unknown = all.folders.filter(({ id }) => !left.folders.some((folder) => folder.id === id))
  const behind = left.folders.filter((folder) => !folder.problem && isBehind(folder, own))
  const problems = [
    ...problemsIn(left),
    ...behind.map(
      ({ name }) => `${name}: its latest changes have not reached the other machines; run '${commands.wait()}' first`,
    ),
    ...unknown.map(({ name }) => `${name}: no machine that answered knows this folder`),
  ]

  return problems.map((problem) => `without the machines that would be lost with this one, ${problem}`)
}

function problemsIn({ folders, problems }: Contents): string[] {
  const incomplete = folders.filter(({ problem }) => problem)
  return [...incomplete.map(({ name, problem }) => `${name}: ${problem}`), ...problems]
}
