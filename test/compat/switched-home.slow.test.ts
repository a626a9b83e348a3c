// Members of release 0.5.0, which let them switch to the open network.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { CID } from 'multiformats/cid'
import { partsOf } from '../../src/interfaces/library/open.ts'
import { addText, atGateway, homesFor, open, refusal } from '../network/open/homes.ts'
import { lacksRelease, openRelease } from '../twins/last-release.ts'
import { until } from '../twins/until.ts'
import { eventually, MiB, randomText } from './old-cluster.ts'
import { writeTree } from './peers.ts'

const commit = '52f74ba6'
const skip = (await lacksRelease(commit)) ?? false
const release = skip ? undefined : await openRelease(commit)
const old = release && (await import(pathToFileURL(join(release.source, 'src/index.ts')).href)).createPeer
after(() => release?.[Symbol.asyncDispose]())

/** Returns Ben, and the CIDs of the texts that he stores. */
async function oldMember({ start, path }) {
  const anna = await start('anna', {}, old)
  const ben = await start('ben', {}, old)
  await ben.join((await anna.invite()).line)

  await writeTree(path('taxes'), { year: 'salary' })
  await anna.folders.share(path('taxes'))
  const cids = {
    contract: await addText(anna, 'contract', { wait: 2 }),
    letter: await addText(ben, 'letter', { wait: 2 }),
    salary: await addText(anna, 'salary', { onlyHash: true }),
  }
  await anna.wait()
  await ben.names.publish(cids.contract)

  return { ben, cids }
}

const partOf = (peer) => partsOf(peer).local.rpc.deps.needOnline().components

for (const way of ['option', 'setting'])
  test(`a home that was switched by the ${way} shows only what it added since`, { skip }, async (t) => {
    const homes = await homesFor(t)
    const { start } = homes
    const { ben: member, cids } = await oldMember(homes)
    if (way === 'setting') await member.config('network', 'open')
    await member.close()

    const settings = way === 'option' ? open : {}
    const site = randomText(2 * MiB)
    const switched = await start('ben', settings, old)
    const published = await addText(switched, site)
    await switched.close()

    const again = await start('ben', settings, old)
    await again.status()
    await again.close()

    const warnings = []
    const stranger = await start('stranger', open)
    const log = { warn: (line) => warnings.push(line) }
    const ben = await start('ben', {
      ...settings,
      log,
      gateway: '127.0.0.1:0',
      'public.gateway': '127.0.0.1:0',
      bootstrap: stranger.identity().addresses,
    })
    const later = await addText(ben, 'later')
    await ben.gc()

    assert.match(`${warnings}`, /neither announced nor served/)
    assert.match(`${(await ben.status()).troubles}`, /neither announced nor served/)
    await eventually('only the public pins are announced', async () =>
      assert.match(partOf(ben).announcer.worker.status(), /^announced 2 of 2 roots/),
    )
    assert.equal((await ben.provide(later)).announced, true)
    for (const cid of Object.values(cids)) await assert.rejects(ben.provide(cid), { code: 'NOT_PROVIDED' })
    assert.equal(partOf(ben).ipns.ownValue, undefined)
    assert.equal(await text(stranger.cat(published)), site)
    assert.equal(await atGateway(ben, later), 200)
    const { publicGateway } = await ben.status()
    const atPublicGateway = async (cid) => (await fetch(`${publicGateway}/ipfs/${cid}`, { method: 'HEAD' })).status
    assert.deepEqual([await atPublicGateway(published), await atPublicGateway(later)], [200, 200])

    for (const [content, cid] of Object.entries(cids)) {
      assert.equal(await text(ben.cat(cid)), content)
      assert.deepEqual([await atGateway(ben, cid), await atPublicGateway(cid)], [404, 404])
      assert.deepEqual(await Array.fromAsync(stranger.find(cid)), [])
      assert.deepEqual(await Array.fromAsync(partOf(ben).findHere(CID.parse(cid))), [])
    }

    await ben.config('network', 'private')
    await ben.close()
    const returned = await start('ben')
    await until('it is back in its cluster', async () => (await returned.status()).membersAlive === 2)
    assert.equal(await text(returned.cat('taxes/year')), 'salary')

    await returned.close()
    await assert.rejects(start('ben', open), refusal)
  })

for (const state of ['is a member', 'has left'])
  test(`a home of ${commit} that ${state} cannot switch`, { skip }, async (t) => {
    const homes = await homesFor(t)
    const { ben } = await oldMember(homes)
    if (state === 'has left') await ben.leave()
    await ben.close()

    await assert.rejects(homes.start('ben', open), { ...refusal, message: /other members/ })
  })
