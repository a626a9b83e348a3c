// Faults that a preset can add to the generic ones in ../faults.ts. Each function receives a running machine. "Rot" is
// bit rot: silent corruption of stored blocks. `random.unit() < 0.3` is true with a probability of 30%.
//
// In the `World`, `ledger` is the simulator's own list of the copies of each block. `versions` is the workload that
// edits files and checks their history (../history/), and `pool` is the one that adds pins (../pool/). `storage` maps
// each storage machine to the role invite with which it joined. `users.abandon` gives up a stopped machine's
// operations.
import { dayMs } from '../../../base/quantities.ts'
import type { Random } from '../../../base/random.ts'
import type { Part } from '../history/snapshots.ts'
import { seconds } from '../history.ts'
import { pick } from '../random.ts'
import { addDisks, loseDisk, removeDisk, unplugDisk } from './data-disks.ts'
import type { Peer } from './program.ts'
import { rot, sampleOfHeldBlocks } from './rot.ts'
import type { World } from './world.ts'

export type FaultName = keyof typeof faultTable

export const faultTable = {
  rotFew: (world, peer) => rot(world, peer, sampleOfHeldBlocks(world, peer, 0.03)),
  rotSome: (world, peer) => rot(world, peer, sampleOfHeldBlocks(world, peer, 0.1)),
  rotAll: (world, peer) => rot(world, peer, sampleOfHeldBlocks(world, peer, 1)),
  rotContent(world, peer) {
    const content = sampleOfHeldBlocks(world, peer, 0.5).filter((cid) => world.pool?.dags.isContent(cid))
    rot(world, peer, content)
  },
  /** Corrupts all copies of one block of a file or a pin. */
  rotEverywhere(world) {
    const { random, ledger, pool } = world
    const { texts = [], pinned = [] } = pool ?? {}
    const blocks = random.unit() < 0.6 ? texts.map(({ block }) => block) : pinned.flatMap(({ blocks }) => blocks)
    const held = blocks.filter(({ cid }) => ledger.holdersOf(cid).length > 0)
    if (held.length === 0) return

    const { cid } = pick(random, held)
    for (const peer of ledger.members()) rot(world, peer, [cid])
  },
  /** Destroys a machine's blocks while its catalog still lists them. The next audit must detect that. */
  loseAllBlocks({ faults, history, ledger }, peer) {
    if (!faults.mayLose(peer)) return
    faults.wiped.add(peer.name)
    history.event(`${peer.name} loses all its blocks`)
    ledger.destroy(peer, () => peer.disk.blocks.loseAll())
  },
  /**
   * Partitions off up to half of the members. As with `switchOff`, the absence is meant to outlast the repair grace
   * period.
   */
  isolate({ cluster, history, ledger, random }) {
    const members = ledger.members()
    const forMs = randomMs(random, 40_000, 120_000)
    const side = members.filter(() => random.unit() < 0.4).slice(0, Math.floor(members.length / 2))
    if (side.length === 0) return

    history.event(`${side.map(({ name }) => name).join(' ')} are cut off for ${seconds(forMs)} s`)
    cluster.partition(side)
    cluster.time.schedule(forMs, () => cluster.fabric.heal())
  },
  switchOff({ cluster, history, faults, users, random }, peer) {
    const forMs = randomMs(random, 30_000, 150_000)
    history.event(`${peer.name} is switched off for ${seconds(forMs)} s`)
    void cluster.stop(peer).then(() => {
      users.abandon(peer)
      cluster.time.schedule(forMs, () => faults.start(peer))
    })
  },
  /** Skips three days, so that versions with a short retention period expire and the trash is emptied. */
  passDays({ history, cluster, ledger }) {
    history.event('three days pass')
    cluster.skip(3 * dayMs)
    ledger.update()
  },
  cutPowerInWrite: ({ faults }, peer) => faults.cutPowerInWrite(peer),
  /** Adds many pins at once, and often cuts a machine's power while they are stored or replicated. */
  burstOfPins({ pool, storage, cluster, faults, users, random }, peer) {
    if (storage.has(peer) || peer.run?.clock.asleep) return
    pool!.burst(peer)
    if (random.unit() < 0.3) return

    const victim = pick(random, cluster.peers)
    cluster.time.schedule(mostlyShortMs(random, 500), () => {
      if (users.isWorking) faults.cutPowerInWrite(victim)
    })
  },
  /**
   * Wipes a storage machine, once per run. It must then get the cluster's roles from members that it cannot
   * authenticate.
   */
  wipeStorage({ storage, faults, history, cluster, users, random }) {
    const [peer, admission] = pick(random, [...storage])
    if (faults.wiped.size > 0 || !peer.run?.program) return

    history.event(`${peer.name} loses its disk`)
    faults.wiped.add(peer.name)
    // The machine would otherwise restart with the signed statements of the roles that came with its role invite.
    admission.statements = []
    cluster.wipe(peer)
    users.abandon(peer)
    cluster.time.schedule(5_000, () => faults.start(peer))
  },
  /** Takes a disk image for a later rollback. In half of the cases, the machine is stopped for it. */
  snapshot({ versions, cluster, faults, users, random }, peer) {
    if (random.unit() < 0.5) return versions!.snapshots.take(peer)

    // Note which versions the machine has while it can still be asked.
    versions!.observe([peer])
    void cluster.stop(peer).then(() => {
      users.abandon(peer)
      if (!peer.run) versions!.snapshots.take(peer)
      faults.start(peer)
    })
  },
  rollBackMachine: (world, peer) => rollBack(world, peer, 'machine'),
  rollBackHome: (world, peer) => rollBack(world, peer, 'home'),
  rollBackFiles: (world, peer) => rollBack(world, peer, 'files'),
  /** Shifts a clock by years. Most clocks are corrected later, some only after the run's last fault. */
  jumpYears({ history, cluster, random }, peer) {
    const years = pick(random, [-10, -1, 1, 10])
    const jump = (by: number): void => {
      history.event(`the clock of ${peer.name} jumps by ${by} years`)
      cluster.skew(peer, by * 365 * dayMs)
    }
    jump(years)
    if (random.unit() < 0.8) cluster.time.schedule(2_000 + mostlyShortMs(random, 90_000), () => jump(-years))
  },
  saveOften: ({ versions }, peer) => versions!.saveOften(peer),
  /** Fills the folder's disk for a while, and half of the time also the disk of the home directory. */
  fillDisks({ versions, history, cluster, random }, peer) {
    const { disk } = versions!.machines.get(peer.name)
    const withHome = random.unit() < 0.5
    const also = withHome ? ', as is the disk of its home directory' : ''
    history.event(`the folder's disk on ${peer.name} is full${also}`)

    const setDisksFull = (isFull: boolean): void => {
      disk.isFull = isFull
      if (withHome) peer.disk.faults.isFull = isFull
    }
    setDisksFull(true)
    cluster.time.schedule(randomMs(random, 2_000, 20_000), () => setDisksFull(false))
  },
  /** Starts making the folder private. Some machines lose power or run out of space during the conversion. */
  convert({ conversion, cluster, faults, users, random }) {
    // The first machine is the one that converts the folder.
    const converter = cluster.peers[0]!
    if (!converter.run?.clock.asleep) void conversion!.convert()

    const victims = cluster.peers.filter(() => random.unit() < 0.4)
    for (const peer of victims) {
      cluster.time.schedule(mostlyShortMs(random, 4_000), () => {
        if (!users.isWorking) return
        if (random.unit() < 0.7) faults.cutPowerInWrite(peer)
        else faults.fill(peer)
      })
    }
  },
  addDisks: (world, peer) => void addDisks(world, peer),
  removeDisk: (world, peer) => void removeDisk(world, peer),
  unplugDisk,
  loseDisk,
} satisfies Record<string, (world: World, peer: Peer) => void>

/** Restores `part` of a machine from a disk image. Its user then writes again, on top of the outdated state. */
function rollBack({ versions, faults }: World, peer: Peer, part: Part): void {
  const editFileAndName = (): void => {
    versions!.edit(peer)
    // Appends a word to a replicated name, whose final value shows whether a write was lost.
    void versions!.name.add(peer)
  }
  versions!.snapshots.rollBack(peer, part, faults, editFileAndName)
}

function randomMs(random: Random, leastMs: number, mostMs: number): number {
  return leastMs + (mostMs - leastMs) * random.unit()
}

/** A random delay that is usually short: half of the time it is less than a quarter of `mostMs`. */
function mostlyShortMs(random: Random, mostMs: number): number {
  return mostMs * random.unit() ** 2
}
