// Uploads by POST form. The fields are read before authentication, up to a size limit. The file then streams as the
// body of a PUT.
import { buffer } from 'node:stream/consumers'
import { type Part, partsOf } from '../http/kubo/multipart.ts'
import { element } from '../http/xml.ts'
import { standardHeaders } from './attributes.ts'
import type { Reply, S3Call } from './call.ts'
import { fields as elements, exactText, readSettings } from './documents.ts'
import { S3Error } from './errors.ts'
import { type FormFields, formClaim, type Policy, policyOf, requireAllowed, requiredField } from './form-policy.ts'
import { s3Limits } from './limits.ts'
import { checkedKey, encodeComponent, encodePath, headerValueOf, isHeaderName, type S3Request } from './request.ts'
import { operationOf } from './routes.ts'
import type { Claim } from './signature-v4.ts'
import { tagSetIn } from './tags.ts'

export function isForm({ method, bucket, key, query, headers }: S3Request): boolean {
  const isMultipart = /^multipart\/form-data/i.test(headers.get('content-type') ?? '')
  return method === 'POST' && bucket !== '' && key === '' && query.size === 0 && isMultipart
}

export class Form {
  readonly #request: S3Request
  readonly #parts: AsyncGenerator<Part>
  readonly #fields = new Map<string, string>()
  /** The remaining byte allowance for the parts of the form other than the file. */
  #leftBytes: number = s3Limits.formBytesMax

  constructor(request: S3Request, wire: AsyncIterable<Buffer>) {
    this.#request = request
    this.#parts = partsOf(request.headers.get('content-type'), this.#bounded(wire))
  }

  /** Reads the fields before the file, and returns the equivalent PUT. The caller must verify the signature `claim`. */
  async read(): Promise<{ claim: Claim; request: S3Request; content: AsyncIterable<Buffer> }> {
    const file = await this.#readFields()
    const fields = this.#fields
    const { bucket } = this.#request
    if (!fields.has('policy')) throw new S3Error('AccessDenied', 'a form must have a signed policy')

    fields.set('key', checkedKey(withFilename(requiredField(fields, 'key'), file)))
    if ((fields.get('bucket') ?? bucket) !== bucket) throw new S3Error('AccessDenied', 'the form is for another bucket')
    fields.set('bucket', bucket)

    const policy = policyOf(requiredField(fields, 'policy'))
    const claim = formClaim(fields, policy)
    requireAllowed(policy, fields)

    const headers = await headersOf(fields)
    const request = {
      ...this.#request,
      method: 'PUT',
      key: requiredField(fields, 'key'),
      headers,
      sentHeaders: headers,
    }
    return { claim, request, content: this.#content(file, policy) }
  }

  /** Runs the PUT that `read` returned, given as `call`. `origin` is the scheme and host of this server. */
  async store(call: S3Call, origin: string): Promise<Reply> {
    const { headers = {} } = await operationOf(call.request)(call)
    const { bucket, key, rawPath } = call.request
    const { etag = '' } = headers

    const redirect = URL.parse(this.#fields.get('success_action_redirect') ?? this.#fields.get('redirect') ?? '')
    if (redirect && /^https?:$/.test(redirect.protocol)) {
      for (const [name, value] of Object.entries({ bucket, key, etag })) redirect.searchParams.append(name, value)
      return { status: 303, headers: { ...headers, location: redirect.href } }
    }

    const location = `${origin}${rawPath.replace(/\/$/, '')}/${encodePath(key)}`
    const status = this.#successStatus()
    const xml = element(
      'PostResponse',
      elements({ Location: location, Bucket: bucket, Key: exactText(key), ETag: etag }),
    )
    return { status, headers: { ...headers, location }, ...(status === 201 && { xml }) }
  }

  #successStatus(): number {
    const requestedStatus = this.#fields.get('success_action_status')
    return requestedStatus === '200' || requestedStatus === '201' ? Number(requestedStatus) : 204
  }

  async #readFields(): Promise<Part> {
    for (let next = await this.#parts.next(); !next.done; next = await this.#parts.next()) {
      const name = next.value.name.toLowerCase()
      if (name === 'file') return next.value

      if (this.#fields.has(name)) throw new S3Error('InvalidArgument', `the form has the field '${name}' twice`)
      const value = await buffer(next.value.content)
      this.#fields.set(name, value.toString())
    }

    throw oneFile()
  }

  /** Ends only after the whole form has arrived, so that a file that is cut off is not stored. */
  async *#content(file: Part, { bytesMin, bytesMax }: Policy): AsyncGenerator<Buffer> {
    let sizeBytes = 0
    // The file has only the policy's limit. The allowance applies again to whatever follows it.
    this.#leftBytes = Infinity

    for await (const piece of file.content) {
      sizeBytes += piece.byteLength
      if (sizeBytes > bytesMax) throw new S3Error('EntityTooLarge', `the policy allows at most ${bytesMax} bytes`)
      yield Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength)
    }

    this.#leftBytes = s3Limits.formBytesMax
    for await (const { name } of this.#parts) {
      if (name.toLowerCase() === 'file') throw oneFile()
    }
    if (sizeBytes < bytesMin) throw new S3Error('EntityTooSmall', `the policy requires at least ${bytesMin} bytes`)
  }

  /** Passes the body on, and throws once `#leftBytes` is used up. */
  async *#bounded(wire: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const piece of wire) {
      let offset = 0
      while (offset < piece.byteLength) {
        if (this.#leftBytes === 0)
          throw new S3Error(
            'MaxPostPreDataLengthExceededError',
            `the fields of a form take at most ${s3Limits.formBytesMax} bytes`,
          )

        const slice = piece.subarray(offset, offset + this.#leftBytes)
        offset += slice.byteLength
        this.#leftBytes -= slice.byteLength
        yield slice
      }
    }
  }
}

/** Replaces `${filename}` in a key by the name of the uploaded file, without its directories. */
function withFilename(key: string, file: Part): string {
  // The parser decodes headers as Latin-1, but browsers send the name as UTF-8.
  const path = Buffer.from(file.filename, 'latin1').toString()
  const name = path.split(/[/\\]/).at(-1)!

  // Cutting the name just beyond the limit bounds the key's size, and still makes `checkedKey` refuse it.
  const boundedName = name.slice(0, s3Limits.keyBytesMax + 1)
  return key.replace(/\$\{filename\}/g, () => boundedName)
}

const oneFile = (): S3Error => new S3Error('InvalidArgument', "a form needs exactly one field 'file'")

async function headersOf(fields: FormFields): Promise<Map<string, string>> {
  const headers = new Map([['transfer-encoding', 'chunked']])
  for (const [field, value] of fields) {
    const name = field === 'acl' ? 'x-amz-acl' : field
    const isSignature = /^x-amz-(algorithm|credential|signature)$/.test(name)
    const isHeader = name.startsWith('x-amz-') || name === 'content-md5' || standardHeaders.includes(name)
    if (isSignature || !isHeader) continue

    if (!isHeaderName(name) || name.startsWith('x-amz-copy-source'))
      throw new S3Error('InvalidArgument', `a form cannot have the field '${name}'`)
    headers.set(name, headerValueOf(value))
  }

  const tagging = fields.get('tagging')
  if (tagging) {
    const tags = tagSetIn(await readSettings(new Blob([tagging]).stream(), 'Tagging'))
    const pairs = tags.map(({ name, value }) => `${encodeComponent(name)}=${encodeComponent(value)}`)
    headers.set('x-amz-tagging', pairs.join('&'))
  }

  return headers
}
