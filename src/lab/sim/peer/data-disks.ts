// Faults of the additional data disks of simulated machines. Users add and remove disks through the peer's operations.
// Copies on a failed disk are recorded as lost in ledger.ts, so the usual checks of copies and verdicts apply. Two more
// checks here inspect the store itself.
import { codeOf } from '../../../base/errors.ts'
import { storeTimes } from '../../../content/store/limits.ts'
import { pick } from '../random.ts'
import type { Peer } from './program.ts'
import type { Stage } from './stage.ts'
import type { World } from './world.ts'

const volumeBytes = 1e11

function addedPaths({ run }: Peer): string[] {
  return run?.program?.store.disks.places().map(({ path }) => path) ?? []
}

/** Runs an operation that a fault may interrupt or the peer may refuse. */
async function attempt(
  { history }: Stage,
  peer: Peer,
  what: string,
  work: Promise<unknown> | undefined,
): Promise<void> {
  const failure = await work?.then(() => undefined, codeOf)
  if (work) history.event(failure ? `${peer.name} ${what}: ${failure}` : `${peer.name} ${what}`)
}

/** Adds data disks until the machine has two besides its home directory. */
export async function addDisks(world: Stage, peer: Peer): Promise<void> {
  const { volumes } = peer.disk.blocks.memory
  for (let count = addedPaths(peer).length; count < 2; count++) {
    const path = `/disk${volumes.size + 1}`
    volumes.set(path, { totalBytes: volumeBytes })
    await attempt(world, peer, `adds the disk ${path}`, peer.run?.program?.peer.disks.add(path))
  }
}

/** Removes a disk, or moves the blocks out of the home directory. A machine without added disks gets two instead. */
export async function removeDisk(world: World, peer: Peer): Promise<void> {
  const paths = addedPaths(peer)
  if (paths.length === 0) return await addDisks(world, peer)

  const { store, peer: local } = peer.run!.program!
  const path = pick(world.random, [...paths, store.disks.home.place.path])
  await attempt(world, peer, `removes the disk ${path}`, local.disks.remove(path))
}

/** Unmounts a disk for a while. */
export function unplugDisk(world: World, peer: Peer): void {
  const { history, cluster, random } = world
  const paths = addedPaths(peer)
  if (paths.length === 0) return

  const path = pick(random, paths)
  const volume = peer.disk.blocks.memory.volumes.get(path)
  if (!volume || volume.fault) return

  history.event(`${path} of ${peer.name} is unmounted`)
  volume.fault = 'unmounted'
  cluster.time.schedule(1_000 + 30_000 * random.unit(), () => {
    if (volume.fault === 'unmounted') volume.fault = undefined
  })
}

/**
 * Destroys a random working data disk, and returns its path for `disks.remove`. Does nothing and returns false unless
 * the machine has at least two working added disks.
 */
export function killDisk(world: World, peer: Peer): string | false {
  const { history, random, ledger, judged } = world
  const { blocks } = peer.disk
  const working = addedPaths(peer).filter((path) => blocks.memory.volumes.get(path)?.fault === undefined)
  if (working.length < 2) return false

  const path = pick(random, working)
  const lost = ledger.destroy(peer, () => blocks.kill(path))
  history.event(`${path} of ${peer.name} fails, losing ${lost.length} blocks`)

  const { run } = peer
  // Check later that the store has noticed the loss. The timer uses the machine's own clock, which pauses during sleep.
  // Its delay is generous, since the disk may be slow or busy with a removal.
  run!.clock.timer(10 * storeTimes.diskCheckMs, () => {
    const store = peer.run === run ? run!.program?.store : undefined
    if (!store) return

    const dead = store.disks.lastStatuses().find((disk) => disk.path === path)
    judged.check('a dead disk is reported', dead?.state !== 'ok', `${peer.name} reports the failed disk ${path} as ok`)

    const counted = lost.find((cid) => store.has(cid) && blocks.isOn(path, cid) && !blocks.isCommitting)
    judged.check('the blocks of a dead disk stop counting', !counted, `${peer.name} still counts ${counted} on ${path}`)
  })
  return path
}

/**
 * Destroys a disk, which the user replaces in half of the cases. Without two working disks, calls `addDisks` instead.
 */
export function loseDisk(world: World, peer: Peer): void {
  const path = killDisk(world, peer)
  if (!path) {
    void addDisks(world, peer)
    return
  }

  if (world.random.unit() < 0.5) return
  world.cluster.time.schedule(30_000 * world.random.unit(), async () => {
    const removing = peer.run?.program?.peer.disks.remove(path, { lost: true })
    await attempt(world, peer, `removes the disk ${path} as lost`, removing)
    await addDisks(world, peer)
  })
}
