// Adds many directories concurrently and writes them out again. It is run with a low limit on open files.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { systemRandom } from '../../../src/base/random.ts'
import { addPath } from '../../../src/content/files/add/add.ts'
import { fileIoLimits } from '../../../src/content/files/limits.ts'
import { profileNamed } from '../../../src/content/files/unixfs/profiles.ts'
import { writeTo } from '../../../src/content/files/write/write.ts'
import { openStore } from '../../../src/content/store/open.ts'
import { deps } from '../store/stores.ts'

const [home = '', folder = '', copies = ''] = process.argv.slice(2)
assert.ok(fileIoLimits.userFilesOpenMax < 20, `${fileIoLimits.userFilesOpenMax} files of users are still too many`)
await using store = await openStore(deps, { directory: home })
const profile = profileNamed('unixfs-v1-2025')
using lease = store.lease('test')
await Promise.all(
  Array.from({ length: Number(copies) }, async (_, index) => {
    await using writer = store.writer(lease)
    const { cid } = await addPath({ writer }, folder, { profile })
    await writer.flush()
    await writeTo({ reader: store, random: systemRandom }, cid, join(home, `copy-${index}`), {})
  }),
)
