// What `WrittenPieces` needs, over a store in memory whose references point to real files.
import type { CID } from 'multiformats/cid'
import type { Random } from '../../../src/base/random.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

export async function piecesDeps(random: Random) {
  const clock = new VirtualClock()
  const { references, readable } = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  const read = (cid: CID) =>
    readable.get(cid).then(
      ({ bytes }) => Buffer.from(bytes),
      () => undefined,
    )
  return { table: new MemoryTable(), clock, random, references, readable, read }
}
