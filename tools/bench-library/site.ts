// A directory under a name, in which one file changes with each version, and a mirror that follows those versions.
import { randomBytes, randomInt } from 'node:crypto'
import type { Peer } from '../../src/index.ts'
import { copies, recordBytes } from './dags.ts'

export type Layout = 'nested' | 'flat'

const fanout = 30

export class Site {
  readonly #peer: Peer
  readonly #layout: Layout
  readonly #files: number
  readonly #mirror: string
  /** The version that the mirror has, and those after it. */
  #versions: string[] = []

  constructor(peer: Peer, { layout, files, mirror }: { layout: Layout; files: number; mirror: string }) {
    this.#peer = peer
    this.#layout = layout
    this.#files = files
    this.#mirror = mirror
  }

  get #name(): string {
    return `${this.#layout}-${this.#files}`
  }

  async publish(): Promise<void> {
    const entries = Array.from({ length: this.#files }, (_, at) => ({
      path: this.#pathOf(at),
      content: randomBytes(recordBytes),
    }))
    const { cid } = await this.#peer.addAll(entries, { pin: false })
    await this.#peer.names.set(this.#name, cid, { pin: true, wait: copies })

    await this.#peer.get(cid, { output: this.#mirror })
    this.#versions = [cid]
  }

  async edit(): Promise<void> {
    const change = { put: this.#pathOf(randomInt(this.#files)), content: randomBytes(recordBytes) }
    const { cid } = await this.#peer.dir.edit(this.#versions.at(-1)!, [change], { name: this.#name, wait: copies })
    this.#versions.push(cid)
  }

  /** Compares each version with the one before it. */
  async diff(): Promise<void> {
    for (const [at, cid] of this.#versions.slice(1).entries()) {
      const differences = await Array.fromAsync(this.#peer.diff(this.#versions[at]!, cid))
      if (differences.length !== 1) throw new Error(`${differences.length} paths differ in ${cid}`)
    }
  }

  /** Takes the mirror through each version. */
  async update(): Promise<void> {
    for (const [at, cid] of this.#versions.slice(1).entries()) {
      const { size } = await this.#peer.get(cid, { output: this.#mirror, since: this.#versions[at]! })
      if (size !== recordBytes) throw new Error(`${size} bytes were written for ${cid}`)
    }
    this.#versions = this.#versions.slice(-1)
  }

  #pathOf(at: number): string {
    if (this.#layout === 'flat') return `page-${at}.html`
    return `${Math.floor(at / fanout ** 2)}/${Math.floor(at / fanout) % fanout}/page-${at}.html`
  }
}
