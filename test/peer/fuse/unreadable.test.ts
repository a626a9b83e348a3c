// The files that only a mount has are neither deleted nor overlooked while their directory cannot be read.
import assert from 'node:assert/strict'
import { lstat, mkdir, mkdtempDisposable, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { localRisks } from '../../../src/peer/health/mount-reports.ts'
import { Mount } from '../../../src/peer/mounts/mount.ts'

test('an unmounted mount keeps and reports local files that cannot be listed', async () => {
  await using home = await mkdtempDisposable(join(tmpdir(), 'potluck-mount-'))
  const row = { id: 'one', name: 'photos', isWanted: false, staged: 0, local: { stranded: ['draft'] } }
  const store = { table: () => ({ write: async () => {} }) }
  const mount = new Mount({ home: { at: () => home.path }, store, online: () => undefined }, row)
  const { localIn } = mount.info
  assert.deepEqual(await localRisks([mount.info]), [])

  // A link to itself is unreadable for root too.
  await mkdir(dirname(localIn))
  await symlink(localIn, localIn)
  await mount.refresh()

  assert.ok(await lstat(localIn))
  assert.deepEqual(mount.info.stranded, ['draft'])
  assert.equal((await localRisks([mount.info])).length, 1)
})
