// Disks that do not say which one they are.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Memory } from '../../../src/folders/disk/index/file-index.ts'
import { Root } from '../../../src/folders/disk/fs/root.ts'
import type { Seen, UserFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { MemoryTable } from '../../twins/table.ts'

const card: Seen = { kind: 'folder', sizeBytes: 0, mode: 0o755, mtimeMs: 0, mark: '', changedMs: 0, device: 2 }
const fileOf = (mtimeMs: number): Seen => ({ ...card, kind: 'file', mtimeMs, mark: `${mtimeMs}` })

test('one memory card is told from another by what lies on it, whenever one has been away', async () => {
  const there = new Map([
    ['/card', card],
    ['/card/a', fileOf(1)],
  ])
  const files = { look: async (path: string) => there.get(path) } as UserFiles
  const memory = new Memory(new MemoryTable(), 'id')
  const item = { type: 'folder', mode: 0o755 } as const
  await memory.write([
    { opening: { device: 2, mark: '' } },
    { known: { path: 'a', tag: 'tag', item, seen: fileOf(1), isMount: false } },
  ])
  const root = new Root({ files, memory }, '/card')
  await root.require()
  // Somebody may change all that is there.
  there.set('/card/a', fileOf(2))
  await root.require()
  there.delete('/card')
  await assert.rejects(root.require(), { code: 'FOLDER_PAUSED' })
  there.set('/card', card)
  await assert.rejects(root.require(), { code: 'FOLDER_PAUSED' })
  there.set('/card/a', fileOf(1))
  await root.require()
})

test('a disk without birth times is recognized after its last empty directory was removed', async () => {
  const top = { ...card, mark: '7', isMarkWeak: true }
  const isAccepted = async (now: Seen, known: Record<string, Seen>) => {
    const look = async (path: string) => (path === '/card' ? now : undefined)
    const files = { look, list: async () => ({ names: [] }), lookAll: async () => [] } as UserFiles
    const memory = new Memory(new MemoryTable(), 'id')
    const item = { type: 'folder', mode: 0o755 } as const
    const rows = Object.entries(known).map(([path, seen]) => ({
      known: { path, tag: 'tag', item, seen, isMount: false },
    }))
    await memory.write([{ opening: top }, ...rows])
    return await new Root({ files, memory }, '/card').require().then(Boolean, () => false)
  }
  assert.equal(await isAccepted(top, { a: top, 'a/b': top }), true)
  assert.equal(await isAccepted(top, { a: top, 'a/b': fileOf(1) }), false)
  assert.equal(await isAccepted({ ...top, device: 3 }, { a: top }), false)
  assert.equal(await isAccepted({ ...top, mark: '8' }, { a: top }), false)
})
