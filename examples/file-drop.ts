// A file drop: POST stores the body and answers with its address, and GET serves it, also in ranges.
// The last lines use it once. In a project of your own, import from 'potluck' and give the peer a `home`.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { createPeer, describeError } from '../src/index.ts'

await using peer = await createPeer({ temporary: true })

/** The first and last byte of `bytes=2-5`, `bytes=2-` or `bytes=-5`. Other forms get the whole file. */
function rangeIn(header: string | undefined, size: number): [number, number] | undefined {
  const [, from, to] = /^bytes=(\d*)-(\d*)$/.exec(header ?? '') ?? []
  if (from) return [Number(from), Math.min(to ? Number(to) : size, size - 1)]
  return to ? [Math.max(0, size - Number(to)), size - 1] : undefined
}

async function serve(request: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<unknown> {
  if (request.method === 'POST') return response.end(`/ipfs/${(await peer.add(request, { signal })).cid}`)
  // Only CIDs: any other REF could name a folder of the cluster.
  if (!/^\/ipfs\/\w+$/.test(request.url!)) return response.writeHead(404).end()
  const { cid, size } = await peer.stat(request.url!, { signal })
  if (size === null) return response.writeHead(404).end()
  const range = rangeIn(request.headers.range, size)
  const [first, last] = range ?? [0, size - 1]
  if (range && first > last) return response.writeHead(416, { 'content-range': `bytes */${size}` }).end()
  const length = last - first + 1
  response.writeHead(range ? 206 : 200, {
    'content-type': 'application/octet-stream',
    'content-length': length,
    'accept-ranges': 'bytes',
    ...(range && { 'content-range': `bytes ${first}-${last}/${size}` }),
  })
  return await pipeline(peer.cat(cid, { offset: first, length, signal }), response)
}

await using server = createServer((request, response) => {
  const gone = new AbortController()
  response.on('close', () => gone.abort())
  serve(request, response, gone.signal).catch((error: unknown) => {
    const { http, code } = describeError(error)
    if (!response.headersSent) response.writeHead(http).end(code)
  })
})
await once(server.listen(0, '127.0.0.1'), 'listening')

const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
const path = await (await fetch(base, { method: 'POST', body: 'hello, potluck' })).text()
console.log(path)
for (const range of ['', 'bytes=0-4', 'bytes=-7', 'bytes=99-']) {
  const answer = await fetch(base + path, { headers: { range } })
  console.log(`${answer.status} ${await answer.text()}`)
}
