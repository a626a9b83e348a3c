// A client's retry of a conditional write succeeds through any member, and another client's equal request does not.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, describe, test } from 'node:test'
import { Client, completion, servedCluster } from './harness.ts'

const machines = await servedCluster([{}, {}, {}])
after(() => machines[Symbol.asyncDispose]())
const clients: Client[] = machines.map(({ client }) => client)
const [first, second] = clients as [Client, Client]

const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
await first.send('PUT', '/plain')
await first.send('PUT', '/versioned')
await first.send('PUT', '/versioned?versioning=', versioning)

const newCall = (headers = {}) => ({ ...headers, 'amz-sdk-invocation-id': randomUUID() })
const ifAbsent = { 'if-none-match': '*' }
const textOf = async (path: string): Promise<string> => `${(await second.send('GET', path)).body}`

/** Sends a request through each member in turn, and returns the distinct outcomes with their version IDs. */
async function throughAll(...request: Parameters<Client['send']>): Promise<string[]> {
  const results = new Set<string>()
  for (const client of clients) {
    const { outcome, headers, all } = await client.send(...request)
    results.add([outcome, ...all('Code'), headers['x-amz-version-id']].join(' '))
  }
  return [...results]
}

async function requireOneResult(status: string, ...request: Parameters<Client['send']>): Promise<string[]> {
  const results = await throughAll(...request)
  assert.equal(results.length, 1, `${results}`)
  assert.match(results[0]!, RegExp(`^${status} [^ ]*$`))
  return results
}

for (const bucket of ['plain', 'versioned']) {
  describe(bucket, () => {
    test('a PUT is applied once, also if its object was replaced or deleted meanwhile', async () => {
      const path = `/${bucket}/lock`
      const call = newCall(ifAbsent)
      const result = await requireOneResult('200', 'PUT', path, 'mine', call)

      const key = await machines[0].peer.keys.create(`other-${bucket}`)
      const other = new Client({ ...first.endpoint, id: key.id, secret: key.secret })
      for (const [client, body, headers] of [
        [second, 'mine', newCall(ifAbsent)],
        [second, 'mine', ifAbsent],
        [second, 'other bytes', call],
        [other, 'mine', call],
      ] as const)
        assert.equal(await client.outcome('PUT', path, body, headers), '412 PreconditionFailed')

      await second.send('PUT', path, 'later')
      assert.deepEqual(await throughAll('PUT', path, 'mine', call), result)
      assert.equal(await textOf(path), 'later')

      await second.send('DELETE', path)
      assert.deepEqual(await throughAll('PUT', path, 'mine', call), result)
      assert.equal(await first.outcome('GET', path), '404 NoSuchKey')
    })

    test('of racing calls with equal bytes, all attempts of exactly one succeed', async () => {
      const path = `/${bucket}/counter`
      const { etag } = (await first.send('PUT', path, '1')).headers
      const attemptsOf = (call: object) => Promise.all(clients.map((client) => client.outcome('PUT', path, '2', call)))

      const outcomes = await Promise.all([1, 2, 3].map(() => attemptsOf(newCall({ 'if-match': etag }))))
      const byCall = outcomes.map((attempts) => [...new Set(attempts)].join()).sort()
      assert.deepEqual(byCall, ['200', '412 PreconditionFailed', '412 PreconditionFailed'])
    })

    test('a copy is recognized, also after its source has gone', async () => {
      const source = `/${bucket}/source`
      const path = `/${bucket}/copy`
      await first.send('PUT', source, 'copied')
      const copy = { ...ifAbsent, 'x-amz-copy-source': source }
      const call = newCall(copy)

      const result = await requireOneResult('200', 'PUT', path, '', call)
      assert.equal(await second.outcome('PUT', path, '', newCall(copy)), '412 PreconditionFailed')

      await first.send('DELETE', source)
      assert.deepEqual(await throughAll('PUT', path, '', call), result)
    })

    test('the completion of an upload is recognized after a later write', async () => {
      const path = `/${bucket}/joined`
      const upload = async (): Promise<Parameters<Client['send']>> => {
        const [id] = (await first.send('POST', `${path}?uploads=`)).all('UploadId')
        const { etag } = (await first.send('PUT', `${path}?partNumber=1&uploadId=${id}`, 'part')).headers
        return ['POST', `${path}?uploadId=${id}`, completion([etag]), ifAbsent]
      }
      const own = await upload()
      const result = await requireOneResult('200', ...own)
      assert.equal(await second.outcome(...(await upload())), '412 PreconditionFailed')

      await second.send('PUT', path, 'later')
      assert.deepEqual(await throughAll(...own), result)
      assert.equal(await textOf(path), 'later')
    })

    test('a deletion is applied once, and spares an equal object that was written afterwards', async () => {
      const path = `/${bucket}/released`
      const { etag } = (await first.send('PUT', path, 'held')).headers
      const call = newCall({ 'if-match': etag })

      await requireOneResult('204', 'DELETE', path, undefined, call)
      assert.equal(await second.outcome('DELETE', path, undefined, newCall({ 'if-match': etag })), '404 NoSuchKey')

      await second.send('PUT', path, 'held')
      await requireOneResult('204', 'DELETE', path, undefined, call)
      assert.equal(await textOf(path), 'held')

      const several = `<Delete><Object><Key>released</Key><ETag>${etag}</ETag></Object></Delete>`
      await requireOneResult('200', 'POST', `/${bucket}?delete=`, several, newCall())
      assert.deepEqual((await first.send('POST', `/${bucket}?delete=`, several, newCall())).all('Code'), ['NoSuchKey'])
    })
  })
}

test('an append-only key may write the same object again after a conditional write, but not meet its condition', async () => {
  const key = await machines[0].peer.keys.create('appender', { appendOnly: true })
  const appender = new Client({ ...first.endpoint, id: key.id, secret: key.secret })
  await appender.send('PUT', '/plain/appended', 'mine', newCall(ifAbsent))

  assert.equal(await appender.outcome('PUT', '/plain/appended', 'mine', newCall()), '200')
  assert.equal(await appender.outcome('PUT', '/plain/appended', 'mine', ifAbsent), '412 PreconditionFailed')
  assert.equal(await appender.outcome('PUT', '/plain/appended', 'other', newCall()), '403 AccessDenied')
})
