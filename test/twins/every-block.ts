// Lists the whole store of a machine of cluster.ts, which is restarted for that.
import { CID } from 'multiformats/cid'
import { decode } from 'multiformats/hashes/digest'
import { Catalog } from '../../src/content/store/catalog.ts'
import { codecs } from '../../src/core/block.ts'

export async function everyBlockOf(machine) {
  await machine.stop()
  const catalog = await Catalog.open(machine.at('home'))
  const cids = catalog
    .entries(undefined, 100_000)
    .map(({ key }) => CID.createV1(codecs.raw, decode(Uint8Array.from(key))))
  await catalog[Symbol.asyncDispose]()

  await machine.start()
  return cids
}
