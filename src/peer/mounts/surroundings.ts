// What a mount learns about this peer's disks and the other machines, to decide how long a read or a write waits.
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Room } from '../fuse/protocol.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { Patience } from './block-source.ts'
import { beforeSleep } from './sleep-guard.ts'

export type SurroundingsDeps = Pick<OnlineDeps, 'store' | 'environment'> & { online: () => Online | undefined }

/** The addresses of the connected members that offer storage space, or have the folder's files. */
function holderAddresses(online: Online | undefined, { others, isPrivate }: OpenFolder): string[] {
  if (!online) return []

  // The vault's members store encrypted content, and the readable ones plain content.
  const { membership } = online.components.circles[isPrivate ? 'vault' : 'readable']
  const peersWithFiles = new Set(others.filter(({ keeps }) => keeps !== 'nothing').map(({ peer }) => peer))
  const holders = online.host.network
    .connected()
    .filter(({ peer }) => peersWithFiles.has(peer) || membership.member(peer)?.capacity)

  return holders.map(({ remote }) => remote)
}

export function patienceFor({ online, environment }: SurroundingsDeps, folder: () => OpenFolder): Patience {
  // A holder on this machine stays reachable without any network. `hasHolder` notes whether there is one.
  let isOnLoopback = false
  return {
    hasHolder() {
      const addresses = holderAddresses(online(), folder())
      isOnLoopback = addresses.some((address) => address.startsWith('/ip4/127.') || address.startsWith('/ip6/::1/'))
      return addresses.length > 0
    },
    isOnline: () => isOnLoopback || environment.alerts.networks().length > 0,
    beforeSleep,
  }
}

/** The fast added disk with the most free space, and the bytes sent so far if sending can free space here. */
export function roomOf({ store: { disks }, online }: SurroundingsDeps, folder: OpenFolder): Room {
  const addedDisks = disks.writable().filter((disk) => disk !== disks.home && !disk.isSlow)
  const withSpace = addedDisks.map((disk) => ({ disk, ...disks.shares([disk])[0]! }))
  const [roomiest] = withSpace.sort((a, b) => b.freeBytes - a.freeBytes)
  const directory = roomiest && disks.places().find(({ path }) => path === roomiest.disk.place.path)?.directory

  // A machine that does not keep the whole folder releases written content once a holder has it.
  const isOffloading = folder.state.roots.keeps !== 'all' && holderAddresses(online(), folder).length > 0

  return {
    disk: directory ? { directory, freeBytes: roomiest.freeBytes, totalBytes: roomiest.totalBytes } : undefined,
    sentBytes: isOffloading ? online()?.components.exchange.status().bytesSent : undefined,
  }
}
