// What a mount learns about this peer's disks and the other machines, to decide how long a read or a write waits.
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Room } from '../fuse/protocol.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { Patience } from './block-source.ts'
import { beforeSleep } from './sleep-guard.ts'

export type SurroundingsDeps = Pick<OnlineDeps, 'store' | 'environment'> & { online: () => Online | undefined }

/** The addresses of the connected members that offer storage space, or have the folder's files. */
function holdersOf(online: Online | undefined, { others, isPrivate }: OpenFolder): string[] {
  if (!online) return []

  const { membership } = online.components.circles[isPrivate ? 'vault' : 'readable']
  const keepers = new Set(others.filter(({ keeps }) => keeps !== 'nothing').map(({ peer }) => peer))
  const holders = online.host.network
    .connected()
    .filter(({ peer }) => keepers.has(peer) || membership.member(peer)?.capacity)

  return holders.map(({ remote }) => remote)
}

export function patienceFor({ online, environment }: SurroundingsDeps, folder: () => OpenFolder): Patience {
  let isOnLoopback = false
  return {
    hasHolder() {
      const addresses = holdersOf(online(), folder())
      isOnLoopback = addresses.some((address) => /^\/ip(4\/127\.|6\/::1\/)/.test(address))
      return addresses.length > 0
    },
    isOnline: () => isOnLoopback || environment.alerts.networks().length > 0,
    beforeSleep,
  }
}

export function roomOf({ store: { disks }, online }: SurroundingsDeps, folder: OpenFolder): Room {
  const added = disks.writable().filter((disk) => disk !== disks.home && !disk.isSlow)
  const withSpace = added.map((disk) => ({ disk, ...disks.shares([disk])[0]! }))
  const [best] = withSpace.sort((a, b) => b.freeBytes - a.freeBytes)
  const directory = best && disks.places().find(({ path }) => path === best.disk.place.path)?.directory

  const isTaken = folder.state.roots.keeps !== 'all' && holdersOf(online(), folder).length > 0

  return {
    disk: directory ? { directory, freeBytes: best.freeBytes, totalBytes: best.totalBytes } : undefined,
    sentBytes: isTaken ? online()?.components.exchange.status().bytesSent : undefined,
  }
}
