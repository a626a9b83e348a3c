// A rewrite in `_redirects` gives nothing that the gateway refuses at the rewritten path.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { homesFor, open } from '../../network/open/homes.ts'

test('neither a rewrite nor an index page leads around a rule for a path', async (t) => {
  const { start } = await homesFor(t)
  const files = {
    _redirects: '/other/* /:splat 200',
    'bad.txt': 'taken down',
    'good.txt': 'stays',
    'd/index.html': 'down',
  }
  let peer = await start('a', open)
  const { cid } = await peer.addAll(Object.entries(files).map(([path, content]) => ({ path, content })))
  await peer.close()

  peer = await start('a', { ...open, 'public.gateway': '127.0.0.1:0', dnslinks: [`site.example=/ipfs/${cid}`] })
  await peer.deny.import(new Blob(['/ipns/site.example/bad.txt\n/ipns/site.example/d/index.html\n']))

  const { publicGateway } = await peer.status()
  const headers = { 'x-forwarded-host': 'site.example' }
  const statusAt = async (path) => (await fetch(publicGateway + path, { headers })).status
  assert.deepEqual(await Promise.all(['/bad.txt', '/other/bad.txt', '/other/good.txt'].map(statusAt)), [410, 410, 200])
  assert.deepEqual(await Promise.all(['/d/', '/other/d/'].map(statusAt)), [410, 410])
})
