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

const isLoopback = (address: string): boolean => address.startsWith('/ip4/127.') || address.startsWith('/ip6/::1/')

/** The checks with which a read decides whether to keep waiting for a block. */
export function patienceFor({ online, environment }: SurroundingsDeps, folder: () => OpenFolder): Patience {
  // Set by `hasHolder`, which a read calls before it begins to wait.
  let hadLocalHolder = false

  return {
    hasHolder() {
      const addresses = holderAddresses(online(), folder())
      hadLocalHolder = addresses.some(isLoopback)
      return addresses.length > 0
    },
    // A holder that runs on this machine is reachable without any network.
    isOnline: () => hadLocalHolder || environment.alerts.networks().length > 0,
    beforeSleep,
  }
}

/**
 * Answers a mount that is short of disk space. The mount can put its files on `disk`. If `sentBytes` is set, space is
 * being freed by sending content to other machines, and the mount waits for as long as that number grows.
 */
export function roomOf({ store: { disks }, online }: SurroundingsDeps, folder: OpenFolder): Room {
  const disk = roomiestDisk(disks)

  // A machine that does not keep the whole folder releases written content once a holder has it.
  const isOffloading = folder.state.roots.keeps !== 'all' && holderAddresses(online(), folder).length > 0
  if (!isOffloading) return { disk, sentBytes: undefined }

  return { disk, sentBytes: online()?.components.exchange.status().bytesSent }
}

/** Of the added disks that are writable and not slow, the one with the most free space. */
function roomiestDisk(disks: SurroundingsDeps['store']['disks']): Room['disk'] {
  const addedDisks = disks.writable().filter((disk) => disk !== disks.home && !disk.isSlow)
  const candidates = addedDisks.map((disk) => {
    const [space] = disks.shares([disk])
    return { disk, freeBytes: space!.freeBytes, totalBytes: space!.totalBytes }
  })

  const [roomiest] = candidates.sort((a, b) => b.freeBytes - a.freeBytes)
  if (!roomiest) return undefined

  const { disk, freeBytes, totalBytes } = roomiest
  // The directory in which the store keeps its blocks on that disk.
  const directory = disks.places().find(({ path }) => path === disk.place.path)?.directory
  return directory ? { directory, freeBytes, totalBytes } : undefined
}
