// A reverse proxy that sends no headers looks like a local program. Once one is configured, only links are public.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporary } from '../library/peers.ts'

for (const setting of ['links.url', 'page.origins'])
  test(`with ${setting}, content by CID and metrics need the token`, async () => {
    await using peer = await temporary({ gateway: '127.0.0.1:0', api: '127.0.0.1:0' })
    const { gateway, home } = await peer.status()
    const { address, token } = JSON.parse(await readFile(join(home, 'api.json'), 'utf8'))
    const { cid } = await peer.add(Buffer.from('contract'))
    const { url } = await peer.links.create(cid)

    const urls = [url, `${gateway}/ipfs/${cid}`, `${address}/metrics`]
    const statuses = (headers = {}) => Promise.all(urls.map(async (one) => (await fetch(one, { headers })).status))
    assert.deepEqual(await statuses(), [200, 200, 200])
    assert.ok(!(await fetch(url)).headers.get('etag').includes(cid))

    await peer.config(setting, 'https://files.test')
    assert.deepEqual(await statuses(), [200, 401, 401])
    assert.deepEqual(await statuses({ authorization: `Bearer ${token}` }), [200, 200, 200])
  })
