// Reads the content of a mounted folder.
import { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { BlockReader } from '../../core/ports.ts'
import { readFile } from '../../files/read/read.ts'
import { unixfsOf } from '../../files/unixfs/unixfs.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import type { PeerCalls } from '../../mount/protocol.ts'

export class MountContent implements AsyncDisposable {
  readonly #clock: Clock

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
  }

  /** Lends a reader for the blocks of one file. A block that no reachable machine has fails within seconds. */
  use<T>(folder: OpenFolder, _root: CID, signal: AbortSignal, work: (reader: BlockReader) => Promise<T>): Promise<T> {
    const get: BlockReader['get'] = (cid) =>
      withDeadline(this.#clock, 5_000, 'fetching', (signal) => folder.state.reader.get(cid, { signal }), { signal })
    return work({ get })
  }

  async read(folder: OpenFolder, range: Parameters<PeerCalls['read']>[0], signal: AbortSignal): Promise<Uint8Array> {
    const cid = CID.parse(range.cid)
    return Buffer.concat(await this.use(folder, cid, signal, (reader) => Array.fromAsync(readFile(reader, cid, range))))
  }

  async readLink(folder: OpenFolder, text: string, signal: AbortSignal): Promise<string> {
    const cid = CID.parse(text)
    const node = unixfsOf(await this.use(folder, cid, signal, (reader) => reader.get(cid)))
    if (node.type !== 'symlink') throw new Error(`${cid} is not a symbolic link`)
    return Buffer.from(node.target).toString()
  }

  async makeRoom(_signal: AbortSignal): Promise<void> {}

  async [Symbol.asyncDispose](): Promise<void> {}
}
