// A household with a NAS that stays on and machines that sleep, two of which have a folder open. Users save files in
// the folder, and a backup writes objects to the NAS. Acknowledged writes are recorded, so that year.ts can check them
// after each failure.

import type { CID } from 'multiformats/cid'
import { dayMs } from '../../../base/quantities.ts'
import { Block, codecs } from '../../../core/block.ts'
import type { ObjectInfo } from '../../../peer/buckets/objects.ts'
import type { Config } from '../../../peer/home/config.ts'
import { grant, onBucket, putObject } from '../buckets/client.ts'
import { FolderMachines } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { fork } from '../random.ts'
import { AlertChecker } from './alerts.ts'

const bucket = 'backup'
const keptChecker = 'no acknowledged write is lost'

export class HouseholdWorkload implements Workload {
  readonly machines: FolderMachines
  readonly alerts: AlertChecker
  readonly #stage: Stage
  readonly #copies: number
  /** The expected text of each file by path, and of each object by key. Each is written once. */
  readonly #files = new Map<string, string>()
  readonly #objects = new Map<string, string>()
  readonly #writtenCids: CID[] = []

  constructor(stage: Stage, { copies }: NonNullable<Shape['household']>) {
    this.#stage = stage
    this.#copies = copies
    this.alerts = new AlertChecker(stage)
    this.machines = new FolderMachines(fork(stage.random), {
      folder: { name: 'photos', root: '/photos' },
      roles: ['whole'],
    })
  }

  get nas(): Peer {
    return this.#stage.cluster.peers[0]!
  }

  get sleepers(): Peer[] {
    return this.#stage.cluster.peers.slice(1)
  }

  /** The machines that have the folder open. */
  get laptops(): Peer[] {
    return this.sleepers.slice(0, 2)
  }

  /**
   * A machine's settings. Repair has its default periods. The alert delay is short, since sleepers do not count skipped
   * time towards it.
   */
  settingsOf(peer: Peer): Partial<Config> {
    return { copies: this.#copies, 'alerts.after': 40_000, presence: peer === this.nas ? 'always' : 'sometimes' }
  }

  async prepare(): Promise<void> {
    const [first, ...others] = this.laptops
    for (const { name } of this.#stage.cluster.peers) this.machines.get(name).role = 'holder'
    for (const { name } of this.laptops) this.machines.get(name).role = 'whole'

    await programOf(first!).share(this.machines.folder, 'whole', 30 * dayMs)
    for (const peer of others) await programOf(peer).open(this.machines.folder, 'whole')
    await programOf(this.nas).call(({ served }, options) => served.create(grant, bucket, options))
  }

  /** Does nothing, since year.ts schedules all operations. */
  step(): void {}

  /** Saves a new file, and shares it. */
  async save(peer: Peer): Promise<void> {
    const { users, judged } = this.#stage
    const path = `f${this.#writtenCids.length}`
    const text = this.#newText(path)
    this.machines.get(peer.name).disk.write(path, text, { isPrivate: false })

    const { name } = this.machines.folder
    const isShared = await users.call(peer, `saves ${path}`, ({ folders }, options) => folders.scan(name, options))
    if (judged.check('folders go on', isShared, `${peer.name} cannot share ${path}`)) this.#files.set(path, text)
  }

  async backUp(): Promise<void> {
    const { users, judged } = this.#stage
    const key = `o${this.#writtenCids.length}`
    const text = this.#newText(key)

    const isDone = await users.run(this.nas, `backs up ${key}`, (program) =>
      putObject(program, { bucket }, key, Buffer.from(text)),
    )
    if (judged.check('the NAS alone takes writes', isDone, `the write of ${key} was refused`))
      this.#objects.set(key, text)
  }

  /** Lists the written blocks that each machine has, as strings of the form `MACHINE has block INDEX`. */
  holdings(peers: readonly Peer[] = this.#stage.cluster.peers): Set<string> {
    const holdings = new Set<string>()
    for (const { name, disk } of peers) {
      for (const [at, cid] of this.#writtenCids.entries()) {
        if (disk.blocks.holds(cid)) holdings.add(`${name} has block ${at}`)
      }
    }
    return holdings
  }

  /** The indexes of the written blocks that fewer than `least` of these machines have. */
  shortOn(peers: readonly Peer[], least: number): number[] {
    const copiesOf = (cid: CID): number => peers.filter(({ disk }) => disk.blocks.holds(cid)).length
    return [...this.#writtenCids.keys()].filter((at) => copiesOf(this.#writtenCids[at]!) < least)
  }

  checkFiles(): void {
    for (const { name } of this.laptops) {
      const { disk } = this.machines.get(name)
      const textAt = (path: string): string => Buffer.from(disk.bytesAt(`${disk.root}/${path}`) ?? []).toString()
      for (const [path, text] of this.#files) {
        this.#stage.judged.check(keptChecker, textAt(path) === text, `${name} lacks ${path}`)
      }
    }
  }

  async checkObjects(peer: Peer): Promise<void> {
    const { users, judged } = this.#stage
    const isRead = await users.run(peer, 'restores the backup', (program) =>
      onBucket(program, { bucket, use: 'read' }, async (opened, options) => {
        for (const [key, text] of this.#objects) {
          const object = (await opened.head(key)) as ObjectInfo | undefined
          const pieces = object
            ? await Array.fromAsync(program.peer.served.read(opened.folder, object.cid, options))
            : []
          judged.check(keptChecker, Buffer.concat(pieces).toString() === text, `${peer.name} does not have ${key}`)
        }
      }),
    )
    judged.check(keptChecker, isRead, `${peer.name} cannot read the backup`)
  }

  /** Makes the content of a file or an object, and records its CID. */
  #newText(name: string): string {
    const text = `${name} `.padEnd(3_000, '.')
    this.#writtenCids.push(Block.of(codecs.raw, Buffer.from(text)).cid)
    return text
  }
}
