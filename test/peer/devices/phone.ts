// A device as its browser would talk to the peer: HTTPS, cookies and the pass. It trusts only the certificate that it is given.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { ClientRequest, IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { buffer } from 'node:stream/consumers'
import type { Machine } from '../../twins/cluster.ts'

export const onLoopback = { devices: '127.0.0.1:0' }

export async function* content(text: string | Uint8Array): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text)
}

interface Sent {
  method?: string
  headers?: Record<string, string>
  body?: string | Uint8Array
}

export class Phone {
  readonly origin: string
  readonly #ca: Buffer
  cookies: string[] = []
  pass = ''

  constructor(url: string, ca: Buffer) {
    this.origin = new URL(url).origin
    this.#ca = ca
  }

  static at(machine: Machine, url: string): Phone {
    return new Phone(url, readFileSync(machine.settings['tls.cert'] ?? machine.at('home/devices.pem')))
  }

  static async pair(machine: Machine, options = {}): Promise<Phone> {
    const { url } = await machine.peer.ui({ pair: true, ...options })
    const phone = Phone.at(machine, url)
    const { status, text } = await phone.scan(url)
    if (status !== 200) throw new Error(text)
    return phone
  }

  async scan(url: string) {
    const answer = await this.post('/pair', { code: new URL(url).hash.replace('#pair=', '') })
    if (answer.status === 200) {
      this.cookies = answer.headers['set-cookie']!.map((cookie) => cookie.split(';')[0]!)
      this.pass = answer.json.pass
    }
    return answer
  }

  /** A request whose body the caller writes. */
  begin(path: string, { method = 'GET', headers }: Sent = {}): ClientRequest {
    const own = { cookie: this.cookies.join('; '), 'x-potluck-page': this.pass, accept: 'application/json' }
    // The certificate is checked against `localhost`, whatever Host a test claims.
    const options = { path, method, ca: this.#ca, servername: 'localhost', agent: false }
    return request(this.origin, { ...options, headers: { ...own, ...headers } })
  }

  async stream(path: string): Promise<IncomingMessage> {
    return (await once(this.begin(path).end(), 'response'))[0]
  }

  send(path: string, sent: Sent = {}) {
    return answerTo(this.begin(path, sent).end(sent.body))
  }

  post(path: string, args: object, headers = {}) {
    const body = JSON.stringify(args)
    return this.send(path, { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body })
  }

  /** `content` goes into the body, and the other arguments into the query. */
  ask(operation: string, { content, ...args }: Record<string, unknown> = {}) {
    if (content === undefined) return this.post(`/api/v1/${operation}`, args)
    const headers = { 'content-type': 'application/octet-stream' }
    return this.send(`/api/v1/${operation}?${new URLSearchParams(args)}`, { method: 'POST', headers, body: content })
  }
}

export async function answerTo(sent: ClientRequest) {
  const [response] = await once(sent, 'response')
  const text = (await buffer(response)).toString()
  const json = /json/.test(response.headers['content-type'] ?? '') && text ? JSON.parse(text) : undefined
  return { status: response.statusCode, headers: response.headers, text, json, code: json?.error?.code }
}
