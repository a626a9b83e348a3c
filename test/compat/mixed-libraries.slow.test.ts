// The last release beside the present program. Both run in this process, as libraries.
import assert from 'node:assert/strict'
import { rename } from 'node:fs/promises'
import { text } from 'node:stream/consumers'
import { describe, test } from 'node:test'
import { clientOf } from '../interfaces/kubo/client.ts'
import { lacksRelease, lastRelease } from '../twins/last-release.ts'
import { besideRelease } from './in-process.ts'
import { eventually } from './old-cluster.ts'
import { readTree, writeTree } from './peers.ts'

const free = '127.0.0.1:0'

describe(`a library beside ${lastRelease}`, { skip: (await lacksRelease(lastRelease)) ?? false }, () => {
  const homes = besideRelease(lastRelease)

  test('labels resolve with more members than copies', async (t) => labels(await homes(t)))
  test('status names a member of that release until it is upgraded', async (t) => notice(await homes(t)))
  test('a deploy key works at an admin of that release', async (t) => deployKey(await homes(t)))

  test('a follower works with an owner of that release', async (t) => {
    const { path, openOld, openPresent } = await homes(t)
    await followTicket({ path, owner: await openOld('owner'), guest: await openPresent('guest') })
  })

  test('an owner works with a follower of that release', async (t) => {
    const { path, openOld, openPresent } = await homes(t)
    await followTicket({ path, owner: await openPresent('owner'), guest: await openOld('guest') })
  })
})

async function labels({ openOld, openPresent }) {
  // With one copy, each record is on only one of the two releases.
  const older = await openOld('older', { copies: 1 })
  const newer = await openPresent('newer', { copies: 1 })
  await newer.join((await older.invite()).line)
  await newer.wait()

  const labels = Array.from({ length: 20 }, (_, index) => `report ${index}`)
  for (const [index, label] of labels.entries()) await [older, newer][index % 2].add(Buffer.from(label), { label })
  for (const peer of [older, newer]) await peer.wait()

  for (const peer of [older, newer]) {
    for (const label of labels) assert.equal(await text(peer.cat(label)), label)
    await assert.rejects(peer.stat('no/such'), { code: 'REF_NOT_FOUND' })
  }
}

async function notice({ openOld, openPresent }) {
  const older = await openOld('nas', { name: 'nas' })
  const newer = await openPresent('laptop')
  await newer.join((await older.invite()).line)
  const notices = async () => String((await newer.status()).notices)

  await eventually('it is named', async () => assert.match(await notices(), /nas is 0\.8\.0 .*does not enforce/))
  await older.close()
  assert.match(await notices(), /does not enforce/)

  await openPresent('nas', { name: 'nas' })
  await eventually('the note is gone', async () => assert.doesNotMatch(await notices(), /does not enforce/))
}

async function deployKey({ openOld, openPresent }) {
  const present = await openPresent('present', { 'public.gateway': free })
  const old = await openOld('old', { 'api.remote': free })
  await old.join((await present.invite({ role: 'admin' })).line)

  await present.ipns.create('www')
  await present.folders.create('site')
  const { secret } = await present.keys.create('deploy', { api: true, publish: true, ipns: 'www', folders: ['site'] })
  const job = clientOf((await old.status()).remoteApi, secret)
  await eventually('the key has arrived', () => job.rpc('id'))

  const cid = await job.add('a site')
  await job.rpc(`name/publish?arg=${cid}&key=www`)
  const { publicGateway } = await present.status()
  assert.equal(await (await fetch(`${publicGateway}/ipfs/${cid}`)).text(), 'a site')
}

async function followTicket({ path, owner, guest }) {
  await writeTree(path('album'), { 'before/one': '1' })
  await owner.folders.share(path('album'))
  await owner.wait()
  const { ticket } = await owner.links.create('album', { ticket: true })

  await guest.get(ticket, { output: path('copy'), follow: true })
  await rename(path('album/before'), path('album/after'))
  await eventually('the rename arrives', async () => assert.equal((await readTree(path('copy')))['after/one'], '1'))
}
