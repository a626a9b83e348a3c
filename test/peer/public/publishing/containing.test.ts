// `unpublish` fails while another publication contains the content.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openOwner } from '../../sharing/gate/owner.ts'

for (const [how, settings] of Object.entries({ 'with a server': { 'public.gateway': '127.0.0.1:0' }, without: {} })) {
  const { owner, at, write } = await openOwner(settings)

  test(`unpublish names the publication that contains the content, and ends its own: ${how}`, async () => {
    write({ 'tree/site/bad.txt': 'complaint', 'tree/site/index.html': 'page', 'other/a': 'a' })
    const [tree, site, other] = await Promise.all(
      ['tree', 'tree/site', 'other'].map(async (path) => (await owner.publish(at(path))).cid),
    )
    const { cid: file } = await owner.stat(`${site}/bad.txt`)
    const listed = async () => (await Array.fromAsync(owner.publishList())).map(({ cid }) => cid).sort()

    await assert.rejects(owner.unpublish(site), { code: 'STILL_PUBLISHED', message: RegExp(`has ended, but ${tree}`) })
    assert.deepEqual(await listed(), [tree, other].sort())
    for (const cid of [site, file])
      await assert.rejects(owner.unpublish(cid), { code: 'STILL_PUBLISHED', message: RegExp(`its own, but ${tree}`) })

    assert.deepEqual(await owner.unpublish(tree), { cid: tree, unconfirmed: [] })
    await assert.rejects(owner.unpublish(file), { code: 'REF_NOT_FOUND' })
  })
}
