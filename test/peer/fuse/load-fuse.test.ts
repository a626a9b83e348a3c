// Every failure to load fuse-napi has a code, from which the peer can tell the user what to do.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { loadFuse } from '../../../src/peer/fuse/load-fuse.ts'

const bundles = {
  EFUSEMISSING: undefined,
  EFUSEBINARY: "throw new Error('No native build was found')",
  EFUSEDEPENDENCY: "throw Object.assign(new Error('no libfuse'), { code: 'EFUSEDEPENDENCY' })",
}

for (const [code, bundle] of Object.entries(bundles))
  test(`loading fuse-napi fails with ${code}`, async (context) => {
    const root = await mkdtemp(join(tmpdir(), 'potluck-fuse-'))
    context.after(() => rm(root, { recursive: true }))
    await mkdir(join(root, 'dist/fuse'), { recursive: true })
    if (bundle) await writeFile(join(root, 'dist/fuse/index.cjs'), bundle)
    assert.throws(() => loadFuse(pathToFileURL(`${root}/`)), { code })
  })
