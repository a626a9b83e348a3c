// Hidden files reach browsers and the public only if the user asks for them.
import assert from 'node:assert/strict'
import { renameSync } from 'node:fs'
import { test } from 'node:test'
import { openOwner } from './owner.ts'

const { owner, at, write, filesOf } = await openOwner()
const visible = ['.well-known/security.txt', 'docs/page.html', 'index.html']
const hidden = ['.env', '.git/config', '.well-known/.token', 'docs/.draft.jpg']
const all = [...visible, ...hidden].sort()
for (const site of ['shared/site', 'unshared']) write(Object.fromEntries(all.map((name) => [`${site}/${name}`, name])))
await owner.folders.share(at('shared'), { yes: true })
await owner.folders.scan('shared')
const { cid: whole } = await owner.add(at('unshared'), { hidden: true, label: 'whole' })
await owner.names.set('named', whole)

const statusOf = async (url) => (await fetch(url, { method: 'HEAD' })).status
const textOf = async (url, headers = {}) => await (await fetch(url, { headers })).text()

test('a published path has no hidden files, in a shared folder as outside one', async () => {
  for (const path of [at('unshared'), at('shared/site'), 'shared/site']) {
    const { cid, contents } = await owner.publish(path, { dryRun: true })
    assert.deepEqual(await filesOf(cid), visible)
    assert.deepEqual(contents.leftOut.hidden.paths, ['.env', '.git', '.well-known/.token', 'docs/.draft.jpg'])

    assert.deepEqual(await filesOf((await owner.publish(path, { dryRun: true, hidden: true })).cid), all)
  }
})

test('a CID, pin or name with hidden files is refused, or published unchanged', async () => {
  for (const ref of [whole, 'whole', 'named', `${whole}/docs`, `${whole}/.well-known`])
    await assert.rejects(owner.publish(ref), { code: 'REQUEST_INVALID', message: /hidden name/ }, ref)
  const [{ error }] = await Array.fromAsync(owner.publishAll([whole]))
  assert.match(error.message, /hidden name/)
  assert.deepEqual(await Array.fromAsync(owner.publishList()), [])

  const [{ published }] = await Array.fromAsync(owner.publishAll(['named'], { hidden: true }))
  assert.equal(published.cid, whole)
  await owner.publish((await owner.addAll([{ path: '.well-known/a', content: 'a' }])).cid)
})

test('a link withholds hidden files from paths, thumbnails, listings and archives', async () => {
  const cases = [[at('unshared')], ['shared/site'], [whole], ['named'], ['shared/site', { asItIsNow: true }]]

  for (const [ref, options] of [...cases, ['shared/site', { ticket: true }]]) {
    // The one with hidden files comes first, so that its listing is cached.
    const open = await owner.links.create(ref, { ...options, hidden: true })
    for (const name of all) assert.equal(await textOf(`${open.url}/${name}`), name)
    assert.match(await textOf(`${open.url}/`, { accept: 'text/html' }), /\.env/)
    assert.match(await textOf(`${open.url}/?download`), /\.git\/config/)

    const { url } = await owner.links.create(ref, options)
    for (const name of visible) assert.equal(await textOf(`${url}/${name}`), name)
    for (const name of [...hidden, '.git/', '%2Eenv', 'docs/.draft.jpg?size=small'])
      assert.equal(await statusOf(`${url}/${name}`), 404, name)

    const pages = ['/', '/docs/', '/.well-known/'].map((path) => textOf(url + path, { accept: 'text/html' }))
    const archives = [textOf(`${url}/?download`), textOf(`${url}/?download`, { range: 'bytes=0-' })]
    for (const text of await Promise.all([...pages, ...archives]))
      assert.doesNotMatch(text, /\.(env|git|token|draft)\b/)
  }
})

test('a nested ignore file keeps a file that was shared before it from links, and status names that file', async () => {
  write({ 'shared/late/a.txt': 'a', 'shared/late/old.key': 'key' })
  await owner.folders.scan('shared')
  write({ 'shared/late/.potluckignore': '*.key\n' })
  await owner.folders.scan('shared')

  assert.deepEqual(await filesOf((await owner.publish('shared/late', { dryRun: true })).cid), ['a.txt'])
  assert.match((await owner.status()).notices.join(), /shared: .*'late\/old\.key'/)
})

test('a link says what browsers do not get, and shows a hidden path that it was made for', async () => {
  const { contents } = await owner.links.create('shared/site')
  assert.deepEqual([contents.files, contents.hidden.count, contents.leftOut.hidden.count], [3, 0, 4])

  for (const ref of ['shared/site/.env', at('unshared/.env')])
    assert.equal(await textOf((await owner.links.create(ref)).url), '.env')
  assert.equal(await textOf(`${(await owner.links.create('shared/site/.git')).url}/config`), '.git/config')
})

test('a hidden path is answered like one that does not exist', async () => {
  const { url } = await owner.links.create('shared/site')
  assert.equal(await textOf(`${url}/.env`), await textOf(`${url}/absent`))
  assert.doesNotMatch(await textOf(`${url}/.env`), /deleted|any more/)
})

test('browsers get nothing while the item of a link is at a hidden path, unless the link allows that', async () => {
  write({ 'shared/pub/f': 'pub', 'shared/.own/f': 'own' })
  await owner.folders.scan('shared')
  const cases = [['pub'], ['pub', { ticket: true }], ['pub', { hidden: true }], ['.own'], ['.own', { ticket: true }]]
  const links = await Array.fromAsync(cases, ([path, options]) => owner.links.create(`shared/${path}`, options))
  const [plain, ticket] = links

  const rename = async (from, to) => {
    renameSync(at(`shared/${from}`), at(`shared/${to}`))
    await owner.folders.scan('shared')
    return await Array.fromAsync(owner.links.list())
  }
  await rename('.own', '.mine')
  const listed = await rename('pub', '.private')
  assert.deepEqual(await Array.fromAsync(links, ({ url }) => statusOf(`${url}/f`)), [404, 404, 200, 200, 200])

  const infoOf = ({ url }) => listed.find((info) => info.url === url)
  assert.deepEqual([infoOf(plain).gone, infoOf(ticket).gone, infoOf(ticket).ref], [true, undefined, 'shared/.private'])

  await rename('.private', 'back')
  assert.equal(await statusOf(`${ticket.url}/f`), 200)
})
