// Permissions and times that are stored in nodes on request: they give the CIDs of Kubo 0.44, and are restored on the
// disk.
import assert from 'node:assert/strict'
import { chmod, mkdir, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { addPath } from '../../../src/content/files/add/add.ts'
import { attributeBytes, attributesIn } from '../../../src/content/files/unixfs/attributes.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { writeTo } from '../../../src/content/files/write/write.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { temporaryFolder } from './trees.ts'

const times = { file: new Date('2024-01-02T03:04:05.500Z'), folder: new Date('1965-05-06T07:08:09Z') }
const modes = { a: 0o640, big: 0o644, empty: 0o600 }

async function makeFolder(path: string): Promise<void> {
  await mkdir(path)
  const contents = { a: 'hello\n', big: new Uint8Array(3_000_000), empty: '' }
  for (const [name, content] of Object.entries(contents)) {
    await writeFile(join(path, name), content)
    await chmod(join(path, name), modes[name as keyof typeof modes])
    await utimes(join(path, name), times.file, times.file)
  }
  await chmod(path, 0o750)
  await utimes(path, times.folder, times.folder)
}

test('permissions and times give the CIDs of Kubo, and come back', async (context) => {
  const home = await temporaryFolder(context)
  const path = join(home, 'from')
  await makeFolder(path)
  const blocks = new MemoryBlocks()
  const add = async (options: { preserveMode?: boolean; preserveMtime?: boolean }) =>
    (await addPath({ writer: blocks }, path, { profile: defaultProfile, ...options })).cid
  const both = { preserveMode: true, preserveMtime: true }
  const cid = await add(both)
  assert.equal(`${cid}`, 'bafybeicn5npybmhpqkmyg7nclrc36rojatvv635kcceykvjf4ykns7o3tq')
  assert.equal(`${await add({ preserveMode: true })}`, 'bafybeiamn5wkmkaf72wor5krbu3ishnitfkdnrb5tudhcc7byvj5qqppfe')
  assert.equal(`${await add({ preserveMtime: true })}`, 'bafybeieb5ufimk5ddjhkbva37wfg4bdj4s2oskm5xss4hd762l3ptqnegi')

  const to = join(home, 'to')
  await writeTo({ reader: blocks, random: seededRandom(1) }, cid, to, both)
  for (const [name, mode] of Object.entries({ ...modes, '.': 0o750 })) {
    const stats = await stat(join(to, name))
    assert.equal(stats.mode & 0o777, mode, name)
    assert.equal(Math.round(stats.mtimeMs), (name === '.' ? times.folder : times.file).getTime(), name)
  }
})

test('untrusted attributes lose their setuid bit, and malformed ones are ignored', () => {
  assert.deepEqual(attributesIn(attributeBytes({ mode: 0o4755 })), { mode: 0o755 })
  assert.deepEqual(attributesIn(Uint8Array.of(0x42, 9, 1)), {})
})
