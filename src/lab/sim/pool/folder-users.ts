// The users of the pool workload's folder. They write, rename, delete and purge, often with content that the folder has
// had before, so that deduplication races with compaction.

import type { Random } from '../../../base/random.ts'
import { Block, codecs, keyOfBlock } from '../../../core/block.ts'
import type { Dags } from '../peer/dags.ts'
import { type FolderMachines, hasDirectory, isLean } from '../peer/machines.ts'
import { type Peer, selected } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { leafMostBytes } from '../pins/content.ts'
import { pick } from '../random.ts'

export interface Text {
  name: string
  text: string
  block: Block
}

interface FolderUsersDeps {
  stage: Stage
  machines: FolderMachines
  dags: Dags
  /** Collects all texts that were written. */
  texts: Text[]
  /** Collects the targets of `folders.move`, as `machine path`. */
  movedBlindly: Set<string>
  checkStatusSoon: (peer: Peer) => void
}

const paths = ['a', 'b', 'c', `${selected}/a`, `${selected}/b`, `${selected}/e/a`]

export class FolderUsers {
  readonly #deps: FolderUsersDeps
  readonly #folder: FolderMachines['folder']
  /** By path, the texts written since the path was last purged, and the text that was current at that purge. */
  readonly #textsByPath = new Map<string, Text[]>()
  /** The texts that the last purge may have removed. */
  #purgedTexts: Text[] = []

  constructor(deps: FolderUsersDeps) {
    this.#deps = deps
    this.#folder = deps.machines.folder
  }

  /** Makes one random change to the folder, unless the machine is only a holder. */
  edit(peer: Peer): void {
    const { random } = this.#deps.stage
    const { role } = this.#deps.machines.get(peer.name)
    if (role === 'holder') return

    const usablePaths = paths.filter((path) => role !== 'partial' || path.startsWith(`${selected}/`))
    const roll = random.unit()
    const path = pick(random, usablePaths)
    const to = pick(random, usablePaths)
    const isOnDisk = hasDirectory(role) && random.unit() < 0.9

    if (roll < 0.55) this.#write(peer, path, isOnDisk)
    else if (roll < 0.67) this.#rename(peer, path, to, isOnDisk)
    else if (roll < 0.8) this.#delete(peer, path, isOnDisk)
    else this.#purge(peer, random.unit() < 0.5 ? '' : path)

    this.#deps.checkStatusSoon(peer)
  }

  #write(peer: Peer, path: string, isOnDisk: boolean): void {
    const { disk, added } = this.#deps.machines.get(peer.name)
    const written = this.#pickText()
    this.#textsByPath.set(path, [...(this.#textsByPath.get(path) ?? []), written])
    added.add(keyOfBlock(written.block.cid))

    const verb = isOnDisk ? 'writes' : 'puts'
    void this.#deps.stage.users.run(peer, `${verb} ${written.name} to ${path}`, async (program) => {
      if (isOnDisk) return disk.write(path, written.text, { isPrivate: false })
      return program.put(this.#folder, path, Buffer.from(written.text))
    })
  }

  #rename(peer: Peer, path: string, to: string, isOnDisk: boolean): void {
    const { disk } = this.#deps.machines.get(peer.name)
    if (!isOnDisk) this.#deps.movedBlindly.add(`${peer.name} ${to}`)

    const what = isOnDisk ? `renames ${path} to ${to}` : `renames ${path} to ${to} through the API`
    void this.#deps.stage.users.call(peer, what, async ({ folders }, options) =>
      isOnDisk ? disk.rename(path, to) : folders.move(this.#folder.name, path, to, options),
    )
  }

  #delete(peer: Peer, path: string, isOnDisk: boolean): void {
    const { disk } = this.#deps.machines.get(peer.name)
    void this.#deps.stage.users.call(peer, `deletes ${path}`, async ({ folders }, options) =>
      isOnDisk ? disk.remove(path) : folders.delete(this.#folder.name, path, options),
    )
  }

  /** Picks a text that was just purged (30 %), any earlier text (15 %), or a new one. */
  #pickText(): Text {
    const { random } = this.#deps.stage
    const roll = random.unit()
    if (roll >= 0.45) return this.#newText()

    const candidates = roll < 0.3 ? this.#purgedTexts : this.#deps.texts
    return candidates.length > 0 ? pick(random, candidates) : this.#newText()
  }

  #newText(): Text {
    const { random } = this.#deps.stage
    const name = `t${this.#deps.texts.length + 1}`
    // Include large blocks, because a store keeps them in files, and only they can be repaired from the user's file.
    const isLarge = random.unit() < 0.3
    const text = `${name} `.padEnd(randomTextBytes(random, isLarge), '.')

    const newText = { name, text, block: Block.of(codecs.raw, Buffer.from(text)) }
    this.#deps.dags.names.set(keyOfBlock(newText.block.cid), name)
    this.#deps.texts.push(newText)
    return newText
  }

  #purge(peer: Peer, path: string): void {
    const purgedPaths = path === '' ? paths : [path]
    const purged: Text[] = []
    for (const purgedPath of purgedPaths) {
      const texts = this.#textsByPath.get(purgedPath) ?? []
      // The purge leaves only the path's current text in the list.
      const allButCurrent = texts.splice(0, texts.length - 1)
      purged.push(...allButCurrent)
    }
    if (purged.length > 0) this.#purgedTexts = purged

    void this.#deps.stage.users.call(peer, `purges ${path || 'all versions'}`, ({ folders }, options) =>
      folders.purge(this.#folder.name, path, options),
    )
  }

  changeRole(peer: Peer): void {
    const machine = this.#deps.machines.get(peer.name)
    if (!hasDirectory(machine.role)) return

    const role = pick(this.#deps.stage.random, ['whole', 'lean', 'partial'] as const)
    machine.wasLean ||= isLean(role)

    void this.#deps.stage.users.run(peer, `becomes ${role}`, async (program) => {
      const { cid, roots } = program.folderOf(this.#folder)?.state ?? {}
      // A machine that stops storing the whole folder releases its copies. Tell the ledger, which tracks lost copies.
      const releasesCopies = roots?.keeps === 'all' && isLean(role)
      if (cid && releasesCopies) this.#deps.stage.ledger.giveUp(peer, this.#deps.dags.blocksOf(cid))

      await program.configure(this.#folder, role)
      machine.role = role
    })
  }
}

/** A large text nearly fills a leaf. Others have 200 to 10,000 bytes, spread evenly on a logarithmic scale. */
function randomTextBytes(random: Random, isLarge: boolean): number {
  if (isLarge) return Math.round(leafMostBytes * (1 - random.unit() / 6))
  return Math.round(200 * 50 ** random.unit())
}
