// BLAKE2b-256 and BLAKE3. Kubo 0.40.1 made the files in data/ with `ipfs add -r --hash HASH --chunker size-33000` and
// `ipfs dag export`, from a directory of the three files below.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { CarBlockIterator } from '@ipld/car'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { Block, digestOf, impliedBytes } from '../../../src/core/block.ts'
import { wasmHashers } from '../../../src/core/crypto/blake-wasm.ts'
import { clusterOf } from '../../twins/cluster.ts'
import { Program } from '../../twins/program.ts'

const files = { 'large.txt': 'potluck\n'.repeat(4200), 'small.txt': 'hello\n', empty: '' }
const roots = {
  'blake2b-256': 'bafykbzaceablhhl4ah2npdayzcbipqmx57k6fnxlb2x5bvvmjfgipwggbi2xi',
  blake3: 'bafyb4ictyk6qockuixn35axv7c7fummrao46qmukxjgd37bfjzvhkj7jtu',
}
const carOf = (hash: string) => readFileSync(new URL(`data/${hash}.car`, import.meta.url))

test('both implementations accept the blocks of Kubo; other bytes and truncated digests are refused', async () => {
  const wasm = await wasmHashers()
  const blocks = []
  for (const hash of Object.keys(roots))
    for await (const block of await CarBlockIterator.fromBytes(carOf(hash))) blocks.push({ ...block, hash })
  assert.equal(blocks.length, 12)
  // Nothing below awaits, so Block uses the JavaScript implementation throughout.
  for (const { cid, bytes, hash } of blocks) {
    const { code, digest } = cid.multihash
    Block.verify(cid, bytes)
    assert.deepEqual([...wasm[hash](bytes)], [...digest])
    assert.deepEqual([...digestOf(code, bytes)!], [...digest])
    assert.equal(impliedBytes(cid) !== undefined, bytes.byteLength === 0)
    assert.throws(() => Block.verify(cid, Buffer.concat([bytes, Buffer.of(0)])), { code: 'MISMATCH' })
    for (const length of [0, 20, 31]) {
      const truncated = CID.createV1(cid.code, Digest.create(code, digest.subarray(0, length)))
      assert.throws(() => Block.verify(truncated, bytes), { code: 'HASH_UNSUPPORTED' })
    }
  }
})

test('neither implementation is loaded before a BLAKE hash is needed', () => {
  const script = `
    const loaded = []
    process.getBuiltinModule('node:module').registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) })
    const { digestOf } = await import('${new URL('../../../src/core/block.ts', import.meta.url)}')
    for (const code of [0x12, 0x1e]) {
      digestOf(code, new Uint8Array(1))
      console.log(loaded.some((url) => /noble|hash-wasm/.test(url)))
    }`
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' })
  assert.deepEqual(output.trim().split(/\s+/), ['false', 'true'])
})

test('BLAKE content is imported, replicated, read, verified, repaired and collected', async () => {
  await using cluster = await clusterOf([{}, {}])
  const [first, second] = cluster
  for (const [hash, root] of Object.entries(roots)) {
    const damaged = Buffer.from(carOf(hash).toString('latin1').replace('hello', 'jello'), 'latin1')
    await assert.rejects(first.peer.importCar(Readable.from([damaged])), { code: 'MISMATCH' })
    await first.peer.importCar(Readable.from([carOf(hash)]), { pin: false })
    await first.peer.pinAdd(root, { copies: 2, wait: 2 })
    await second.peer.get(root, { output: second.at(hash) })
    for (const [name, text] of Object.entries(files)) assert.equal(`${second.read(`${hash}/${name}`)}`, text)
  }
  await first.peer.gc()
  assert.deepEqual((await first.peer.verify()).problems, [])
  const stored = first.blockFiles()
  assert.equal(stored.length, 2)
  for (const path of stored) writeFileSync(path, Buffer.alloc(33_000))
  assert.equal((await first.peer.verify()).problems.length, 2)
  for (const root of Object.values(roots)) assert.equal(`${await first.cat(`${root}/large.txt`)}`, files['large.txt'])
})

test('the program serves BLAKE content through the gateway, and collects it when it is not pinned', async () => {
  await using program = await Program.open()
  const peer = await program.start('open', '--network', 'open', '--gateway', '127.0.0.1:0')
  for (const [hash, root] of Object.entries(roots)) {
    assert.equal((await program.run(peer.home, ['import', '--no-pin', '-'], carOf(hash))).code, 0)
    const response = await fetch(`${peer.gateway}/ipfs/${root}/large.txt`)
    assert.equal(await response.text(), files['large.txt'])
  }
  assert.ok(Number((await peer.run('gc')).lines[0]?.blocks) >= 10)
})
