// A stranger asks a peer of the open network for its names, labels, keys and removed content, over every listener.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { strangerAt } from '../../peer/public/publishing/stranger.ts'
import { reservedPort } from '../../twins/ports.ts'
import { until } from '../../twins/until.ts'
import { addText, homesFor, open } from './homes.ts'

const seed = Number(process.env.POTLUCK_TEST_SEED ?? 1)
const free = '127.0.0.1:0'
const listeners = { api: free, gateway: free, s3: free, webdav: free, 'api.remote': free, hub: true }
const memberTopics = ['potluck/records/1', 'potluck/members/1']

/** Stores names, labels and keys, and removes some pins. A stranger who guesses a name must not learn what it is for. */
async function useAtRandom(peer, random) {
  const word = () => `w${Buffer.from(random.bytes(8)).toString('hex')}`
  const stored = { words: [], secrets: [], kept: [], removed: [] }

  for (let round = 0; round < 4; round++) {
    const [content, label, name, note, value, removedContent] = Array.from({ length: 6 }, word)
    const cid = await addText(peer, content, { label })
    await peer.names.set(name, cid, { strict: random.bytes(1)[0] < 128 })
    await peer.names.set(note, value)
    const key = await peer.keys.create(word(), { api: random.bytes(1)[0] < 128 })

    const removed = await addText(peer, removedContent, { label: word() })
    await peer.pinRemove(removed)

    stored.words.push(label, name, note, key.name)
    stored.secrets.push(cid, content, value, key.id, key.secret, removedContent)
    stored.kept.push(cid)
    stored.removed.push(removed)
  }

  await peer.gc()
  return stored
}

function* requestsFor(word) {
  const post = (body) => ({
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })

  for (const { operation } of listOperations(operations))
    yield [`/api/v1/${operation.path}`, post({ ref: word, name: word })]
  for (const call of ['pin/ls?names=true', `cat?arg=${word}`, `name/resolve?arg=${word}`, 'key/list'])
    yield [`/api/v0/${call}`, { method: 'POST' }]
  for (const start of ['', '/name', '/ipfs', '/ipns', '/ipfs/x/name', '/routing/v1/ipns', '/routing/v1/providers'])
    yield [`${start}/${word}`, {}]
  for (const path of ['/', '/name/', '/pins', '/metrics', '/ready', `/ipfs/?uri=${word}`]) yield [path, {}]
  yield ['/', { method: 'PROPFIND' }]
}

async function answerTo(url, init) {
  const response = await fetch(url, { ...init, redirect: 'manual' })
  return { status: response.status, text: `${[...response.headers]} ${await response.text()}` }
}

test('no listener gives a stranger a name, a label, a key or removed content', async (t) => {
  const { start, path } = await homesFor(t)
  const routing = `127.0.0.1:${await reservedPort()}`
  const peer = await start('a', { ...open, ...listeners, routing })
  const { words, secrets, kept, removed } = await useAtRandom(peer, seededRandom(seed))

  const { gateway, s3, webdav, remoteApi } = await peer.status()
  const { address: api, token } = JSON.parse(await readFile(join(path('a'), 'api.json'), 'utf8'))
  const urls = [api, gateway, s3, webdav, remoteApi, `http://${routing}`]

  for (const url of urls) {
    for (const word of words.slice(0, 4)) {
      const hidden = [...secrets, ...words.filter((other) => other !== word)]
      for (const [target, init] of requestsFor(word)) {
        const { text } = await answerTo(url + target, init)
        assert.deepEqual(
          hidden.filter((secret) => text.includes(secret)),
          [],
          url + target,
        )
      }
    }
  }

  // A name that exists and one that does not get the same answer. The owner's token does open it.
  const [label, name] = words
  for (const word of [label, name, 'unknown']) assert.equal((await answerTo(`${gateway}/name/${word}`)).status, 403)
  const owners = await answerTo(`${gateway}/name/${name}`, { headers: { authorization: `Bearer ${token}` } })
  assert.equal(owners.status, 200)
  assert.doesNotMatch(owners.text, /cache-control,public/)

  const onlyStored = { headers: { 'cache-control': 'only-if-cached' } }
  await using stranger = await strangerAt(peer.identity().addresses[0])
  for (const cid of removed) {
    assert.equal(await stranger.ask(cid), 0)
    assert.equal((await answerTo(`${gateway}/ipfs/${cid}?format=raw`, onlyStored)).status, 412)
  }
  for (const cid of kept) assert.equal(await stranger.ask(cid), 4)
})

test('a stranger finds no protocol or topic of members, and hears of no write', async (t) => {
  const { start } = await homesFor(t)
  const peer = await start('a', open)
  await using stranger = await strangerAt(peer.identity().addresses[0])

  const heard = []
  for (const topic of [...memberTopics, 'last']) stranger.broadcast.subscribe(topic, () => heard.push(topic))
  await until('the peer knows the subscriptions', async () => (await peer.topics.subscribers('last')).length > 0)

  const watched = peer.names.watch()[Symbol.asyncIterator]().next()
  await useAtRandom(peer, seededRandom(seed))
  await watched
  await peer.topics.publish('last', 'sent after all writes')
  await until('the last message has arrived', () => heard.includes('last'))

  assert.deepEqual(heard, ['last'])
  for (const topic of memberTopics) assert.equal(await stranger.broadcast.publish(topic, Uint8Array.of(1)), 0)
  assert.deepEqual(
    stranger.protocols().filter((protocol) => /members|records|pins|rights|ledger/.test(protocol)),
    [],
  )
})
