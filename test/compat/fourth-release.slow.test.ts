// Homes of release 0.4.0 with what that release added: pushed edits, orphans and a mount's local files. Each is opened alone, so that
// nothing missing can be fetched.
import assert from 'node:assert/strict'
import { rename } from 'node:fs/promises'
import { describe, test } from 'node:test'
import { systemMounts, unmount } from '../../src/peer/mounts/kernel.ts'
import { noFuse } from '../peer/fuse/fuse.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, exchangeEdits, Machine, MiB, randomText, startUpgraded, stopForUpgrade } from './old-cluster.ts'
import { ok, readTree, untilSynced, writeTree } from './peers.ts'

const commit = '4c305bd4'
const rootOf = ({ home }, folder) => `${home}-${folder}`

async function twoMachines(closing) {
  const old = closing.use(await Program.open(closing.use(await installRelease(commit)).launch))
  const present = closing.use(await Program.open())
  return { present, anna: new Machine('anna', old), ben: new Machine('ben', old) }
}

async function formCluster(anna, ben) {
  await anna.join(undefined, 1024 * MiB)
  await ben.join(anna, 1024 * MiB)
}

/** The peers that `start` starts have a clock that is 40 days ahead. */
async function weeksLater(start) {
  const { NODE_OPTIONS: before = '' } = process.env
  process.env.NODE_OPTIONS = `${before} --import=data:text/javascript,{const%20now=Date.now;Date.now=()=>now()+40*864e5}`
  try {
    await start()
  } finally {
    process.env.NODE_OPTIONS = before
  }
}

describe(`upgrading homes of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  test('edits that were pushed before a kill are in the store of their receiver, with the versions before them', async () => {
    await using closing = new AsyncDisposableStack()
    const { present, anna, ben } = await twoMachines(closing)
    await formCluster(anna, ben)
    const folders = ['docs', 'diary']
    for (const folder of folders) {
      await writeTree(rootOf(anna, folder), { note: 'draft' })
      await anna.api.folders.share(rootOf(anna, folder), { name: folder, private: folder === 'diary' })
      if (folder === 'diary') await ok(anna, 'folder', 'grant', folder, ben.peer.peerId)
      await eventually(`ben opens ${folder}`, () => ben.api.folders.open(folder, rootOf(ben, folder)))
    }
    for (const machine of [anna, ben, anna]) await ok(machine, 'wait')
    const draftMs = Date.now()
    // Any question about copies would cause a checkpoint, so only the directories are read.
    for (const folder of folders) {
      await writeTree(rootOf(anna, folder), { note: `pushed to ${folder}` })
      await untilSynced([rootOf(anna, folder), rootOf(ben, folder)], ({ note }) => note !== 'draft')
    }
    await Promise.all([anna, ben].map(({ peer }) => peer.end('SIGKILL')))
    for (const folder of folders) await rename(rootOf(ben, folder), rootOf(ben, `${folder}-away`))

    await ben.start(present)
    await ok(ben, 'gc')
    for (const folder of folders) {
      const root = rootOf(ben, folder)
      await ben.api.get(folder, { output: `${root}-stored` })
      assert.deepEqual(await readTree(`${root}-stored`), { note: `pushed to ${folder}` })
      await ben.api.folders.restore(folder, draftMs, { output: `${root}-draft` })
      assert.deepEqual(await readTree(`${root}-draft`), { note: 'draft' })
      await rename(`${root}-away`, root)
    }
    await Promise.all([anna.start(present), ben.restart('SIGTERM')])
    for (const folder of folders) await exchangeEdits([anna, ben], folder)
    await ok(ben, 'wait')
  })

  test('orphans stay orphans, keep their blocks, and can be restored', async () => {
    await using closing = new AsyncDisposableStack()
    const { present, anna, ben } = await twoMachines(closing)
    // Each record then has one owner, and those of Ben are lost with him.
    await ok(anna, 'config', 'copies', '1')
    await ok(ben, 'config', 'copies', '1')
    await formCluster(anna, ben)
    await ok(ben, 'wait')
    const texts = new Map()
    for (const text of Array.from({ length: 24 }, () => randomText(64))) {
      await writeTree(anna.docs, { text })
      texts.set((await anna.api.add(`${anna.docs}/text`)).cid, text)
    }
    await ok(anna, 'wait')
    await Promise.all([anna, ben].map(({ peer }) => peer.end('SIGTERM')))
    await weeksLater(() => anna.start())
    await eventually('ben is forgotten', () => anna.api.forget(ben.peer.peerId))
    const orphans = async () => (await anna.api.pinOrphans()).orphans.map(({ id }) => id).sort()
    const before = await eventually('every pin has a record or is an orphan', async () => {
      const found = await orphans()
      assert.ok(found.length > 0)
      assert.equal(new Set([...found, ...(await anna.pins()).map(({ cid }) => cid)]).size, texts.size)
      return found
    })

    await weeksLater(() => anna.restart('SIGTERM', present))
    await eventually('they are orphans again', async () => assert.partialDeepStrictEqual(await orphans(), before))
    await ok(anna, 'gc')
    for (const [cid, text] of texts) assert.equal(`${Buffer.concat(await Array.fromAsync(anna.api.cat(cid)))}`, text)
    await anna.api.pinOrphans({ restore: before[0] })
    assert.ok(!(await orphans()).includes(before[0]))
  })

  test("a mount's local files stay in the mount, and out of the folder", { skip: noFuse }, async () => {
    await using closing = new AsyncDisposableStack()
    const { present, anna, ben } = await twoMachines(closing)
    closing.defer(async () => {
      if ((await systemMounts()).some(({ path }) => path === ben.docs)) await unmount(ben.docs, { force: true })
    })
    await formCluster(anna, ben)
    const shared = { note: 'shared' }
    const local = { 'run.log': 'local', 'build/grüße': 'ignored with its directory' }
    await writeTree(anna.docs, { ...shared, '.potluckignore': '*.log\nbuild\n' })
    await anna.api.folders.share(anna.docs, { name: 'docs' })
    await ok(anna, 'wait')
    await ok(ben, 'mount', 'docs', ben.docs)
    await writeTree(ben.docs, local)
    await ok(ben, 'wait')
    const mount = async () => (await Array.fromAsync(ben.api.mounts.list()))[0]
    assert.ok((await mount()).localIn)

    await stopForUpgrade([
      { machine: ben, signal: 'SIGKILL', commands: ['folder versions docs'] },
      { machine: anna, signal: 'SIGTERM', commands: [] },
    ])
    await startUpgraded(ben, present)
    await eventually('it is mounted again', async () => assert.equal((await mount()).state, 'mounted'))
    assert.deepEqual(await readTree(ben.docs), { ...shared, ...local })
    await anna.start(present)
    await writeTree(ben.docs, { later: 'shared too' })
    await untilSynced([anna.docs], ({ later }) => later === 'shared too')
    assert.deepEqual(await readTree(anna.docs), { ...shared, later: 'shared too' })
  })
})
