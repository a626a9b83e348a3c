// Recognizing disks that have no reliable identity.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Root } from '../../../src/folders/disk/fs/root.ts'
import type { FileStat, UserFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { FileIndex } from '../../../src/folders/disk/index/file-index.ts'
import { MemoryTable } from '../../twins/table.ts'

const card: FileStat = {
  kind: 'folder',
  sizeBytes: 0,
  mode: 0o755,
  mtimeMs: 0,
  fingerprint: '',
  changedMs: 0,
  device: 2,
}
const fileOf = (mtimeMs: number): FileStat => ({ ...card, kind: 'file', mtimeMs, fingerprint: `${mtimeMs}` })

test('memory cards are distinguished by their contents after each absence', async () => {
  const there = new Map([
    ['/card', card],
    ['/card/a', fileOf(1)],
  ])
  const files = { stat: async (path: string) => there.get(path) } as UserFiles
  const index = new FileIndex(new MemoryTable(), 'id')
  const item = { type: 'folder', mode: 0o755 } as const
  await index.write([
    { rootIdentity: { device: 2, fingerprint: '' } },
    { entry: { path: 'a', tag: 'tag', item, stat: fileOf(1), isMount: false } },
  ])
  const root = new Root({ files, index }, '/card')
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
  const top = { ...card, fingerprint: '7', isFingerprintWeak: true }
  const isAccepted = async (now: FileStat, entry: Record<string, FileStat>) => {
    const stat = async (path: string) => (path === '/card' ? now : undefined)
    const files = { stat, list: async () => ({ names: [] }), statAll: async () => [] } as UserFiles
    const index = new FileIndex(new MemoryTable(), 'id')
    const item = { type: 'folder', mode: 0o755 } as const
    const rows = Object.entries(entry).map(([path, stat]) => ({
      entry: { path, tag: 'tag', item, stat, isMount: false },
    }))
    await index.write([{ rootIdentity: top }, ...rows])
    return await new Root({ files, index }, '/card').require().then(Boolean, () => false)
  }
  assert.equal(await isAccepted(top, { a: top, 'a/b': top }), true)
  assert.equal(await isAccepted(top, { a: top, 'a/b': fileOf(1) }), false)
  assert.equal(await isAccepted({ ...top, device: 3 }, { a: top }), false)
  assert.equal(await isAccepted({ ...top, fingerprint: '8' }, { a: top }), false)
})
