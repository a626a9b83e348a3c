// The child process's part of the scenario in locked.ts: fills a bucket with locked versions, and writes single objects
// as the S3 server does. Keys resemble restic's, and each object's metadata (`extension`) is about the size of an MD5
// and a few headers.
import { randomBytes } from 'node:crypto'
import { systemClock } from '../../../base/clock.ts'
import { dayMs } from '../../../base/quantities.ts'
import { Block, codecs } from '../../../core/block.ts'
import { KeyVersions } from '../../../folders/bucket/key-versions.ts'
import { noContent, settingsPuts } from '../../../folders/bucket/tree.ts'
import type { DraftPut } from '../../../folders/state/draft.ts'
import type { Bucket } from '../../../peer/buckets/objects.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import { setUpMs } from './rows.ts'

const bucketName = 'locked'
const sizeBytes = 4_096
const batchSize = 10_000
const grant = { id: '', name: bucketName, secret: '', isReadOnly: false, folders: undefined }
const defaultRetention = { mode: 'COMPLIANCE', unit: 'Days', count: 30 } as const

function inBucket({ served }: LocalPeer, work: (bucket: Bucket) => Promise<unknown>): Promise<unknown> {
  return served.run({}, async (signal) => await work(await served.buckets.open(grant, bucketName, 'write', { signal })))
}

function newObject(): { key: string; extension: Buffer } {
  const id = randomBytes(32).toString('hex')
  return { key: `data/${id.slice(0, 2)}/${id}`, extension: Buffer.from(id) }
}

/** Builds the state that `count` separate writes would produce, but in a few large batches. */
export async function fillLocked(peer: LocalPeer, count: number): Promise<void> {
  await peer.folders.create(bucketName)

  await inBucket(peer, async ({ folder: { state, store } }) => {
    const applyPuts = async (puts: DraftPut[]): Promise<void> =>
      await state.adopt(await state.draft(async () => puts, {}), { isUrgent: true })
    using lease = store.lease('a benchmark')
    await using writer = store.writer(lease)

    // Versioning needs the third format version of the folder's map.
    await state.requireForm3()
    await applyPuts(settingsPuts({ versioning: 'Enabled', hasLock: true, defaultRetention }))

    const emptyState = state.state
    for (let remainingCount = count; remainingCount > 0; remainingCount -= batchSize) {
      const length = Math.min(remainingCount, batchSize)
      const blocks = Array.from({ length }, () => Block.of(codecs.raw, randomBytes(sizeBytes)))
      const sinceMs = systemClock.nowMs()
      const retention = { mode: defaultRetention.mode, sinceMs, untilMs: sinceMs + defaultRetention.count * dayMs }

      const puts: DraftPut[] = []
      for (const block of blocks) {
        const { key, extension } = newObject()
        const file = { ...noContent, cid: block.cid, sizeBytes, dagBytes: sizeBytes, mode: 0o644, extension }
        const versions = await KeyVersions.of(state.nodes, emptyState, key)
        puts.push(...(await versions.add(file, { tags: [], retention, hold: undefined }, sinceMs)))
        await writer.put(block)
      }

      await writer.flush()
      await applyPuts(puts)
      const cids = blocks.map(({ cid }) => cid)
      await state.keepContent(cids, {})
    }
  })

  await peer.wait({ timeoutMs: setUpMs })
  // List once to wait until the bucket's key index is built.
  await inBucket(peer, (bucket) => bucket.list({ prefix: '', delimiter: '', after: '', limit: 1 }))
}

export async function putLocked(peer: LocalPeer): Promise<void> {
  await inBucket(peer, async (bucket) => {
    const { key, extension } = newObject()
    await using content = await peer.served.ingest(bucket.folder, new Blob([randomBytes(sizeBytes)]).stream(), {})
    await bucket.write({ key, object: { content, mtimeMs: 1, extension } })
  })
}
