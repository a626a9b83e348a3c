// What S3 stores with an unfinished upload and its parts (their *notes*), and how a list of parts becomes the
// attributes of an object. A *composite* checksum is computed over the parts' checksums, and not over the content.

import { hash } from 'node:crypto'
import { count, exactBytes, flag, maybe, message, row, type TypeOf, text, word } from '../../core/shapes.ts'
import type { Upload, UploadPart } from '../../peer/buckets/uploads.ts'
import { childrenOf, type XmlElement } from '../http/xml.ts'
import { type Attributes, checksumShape, checksumText, etagOf, headersShape, headersToStore } from './attributes.ts'
import {
  type Algorithm,
  algorithmNamed,
  algorithms,
  base64,
  type Checksum,
  combineCrcs,
  declaredChecksum,
  digestOfDigests,
  isCrc,
} from './checksums.ts'
import { malformedXml, textsOf } from './documents.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { holdStates, lockModes, requestedLock } from './locks.ts'
import { type S3Request, wholeNumber } from './request.ts'
import { requestedTags, tagsShape } from './tags.ts'

const refuse = (what: string): Error => new S3Error('InternalError', `a stored upload has ${what}`)
const uploadNoteShape = row('upload', {
  headers: headersShape,
  algorithm: maybe(word('algorithm', algorithms)),
  isComposite: flag,
  tags: maybe(tagsShape),
  retention: maybe(row('retention', { mode: word('mode', lockModes), untilMs: count('time') })),
  hold: maybe(word('hold', holdStates)),
  /** The ID of the access key that created the upload. */
  creator: maybe(text('key', 64)),
})
export type UploadNote = TypeOf<typeof uploadNoteShape>
export const uploadNotes = message(uploadNoteShape, { refuse })
export const partNotes = message(row('part', { md5: exactBytes('MD5', 16), checksum: maybe(checksumShape) }), {
  refuse,
})

export function uploadNoteOf({ headers }: S3Request, creator: string): UploadNote {
  const algorithm = algorithmNamed(headers.get('x-amz-checksum-algorithm'))
  const defaultType = algorithm === 'CRC64NVME' ? 'FULL_OBJECT' : 'COMPOSITE'
  const type = headers.get('x-amz-checksum-type') ?? defaultType
  if (!suitsAlgorithm(type, algorithm))
    throw new S3Error('InvalidRequest', 'the checksum type does not suit the checksum algorithm')

  return {
    headers: headersToStore(headers),
    algorithm,
    isComposite: type === 'COMPOSITE',
    tags: requestedTags(headers),
    ...requestedLock(headers),
    creator,
  }
}

function suitsAlgorithm(type: string, algorithm: Algorithm | undefined): boolean {
  if (type === 'COMPOSITE') return algorithm !== 'CRC64NVME'
  return type === 'FULL_OBJECT' && algorithm !== undefined && isCrc(algorithm)
}

export interface ListedPart {
  number: number
  etag: string
  texts: ReadonlyMap<string, string>
}

export function listedParts(document: XmlElement | undefined): ListedPart[] {
  const listed = childrenOf(document, 'Part').map(listedPart)
  if (listed.length === 0) throw malformedXml('an upload needs at least one Part')

  const isAscending = listed.every(({ number }, index) => index === 0 || number > listed[index - 1]!.number)
  if (!isAscending) throw new S3Error('InvalidPartOrder', 'the parts must be listed in ascending order')
  return listed
}

function listedPart(part: XmlElement): ListedPart {
  const texts = textsOf(part)
  const number = texts.get('PartNumber')?.trim() ?? ''
  const etag = texts.get('ETag')?.trim()
  if (!/^\d{1,9}$/.test(number) || !etag) throw malformedXml('every Part needs a PartNumber and an ETag')

  return { number: Number(number), etag: `"${etag.replaceAll('"', '')}"`, texts }
}

/** The MD5 of the parts' MD5s, from their ETags. */
export function md5OfParts(listed: readonly ListedPart[]): Buffer {
  const digests = listed.map(({ etag }) => Buffer.from(etag.slice(1, -1), 'hex'))
  return hash('md5', Buffer.concat(digests), 'buffer')
}

type ChosenPart = UploadPart & { checksum: Checksum | undefined }

export function chooseParts(listed: readonly ListedPart[], stored: readonly UploadPart[]): ChosenPart[] {
  const byNumber = new Map(stored.map((part) => [part.number, part]))
  const chosen = listed.map((part) => verifiedPart(part, byNumber.get(part.number)))

  if (chosen.slice(0, -1).some((part) => part.sizeBytes < s3Limits.partBytesMin))
    throw new S3Error('EntityTooSmall', 'every part except the last must have at least 5 MiB')
  return chosen
}

/** Throws unless the stored part exists, and has the listed ETag and checksum. */
function verifiedPart({ number, etag, texts }: ListedPart, stored: UploadPart | undefined): ChosenPart {
  const note = stored && partNotes.decode(stored.note)
  if (!stored || !note || etag !== etagOf(note))
    throw new S3Error('InvalidPart', `part ${number} was not uploaded, or has another ETag`)

  const { checksum } = note
  for (const algorithm of algorithms) {
    const given = texts.get(`Checksum${algorithm}`)
    if (!given) continue

    const matches = checksum?.algorithm === algorithm && given === base64(checksum.digest)
    if (!matches) throw new S3Error('InvalidPart', `part ${number} was not uploaded with the listed checksum`)
  }

  return { ...stored, checksum }
}

/**
 * Builds the attributes of the completed object. Throws if the request declares a size or checksum that does not match
 * the parts.
 */
export async function completedAttributes(
  { headers }: S3Request,
  upload: Upload,
  md5: Uint8Array,
  parts: readonly ChosenPart[],
): Promise<Attributes> {
  const note = uploadNotes.decode(upload.note)
  const sizeBytes = parts.reduce((sum, part) => sum + part.sizeBytes, 0)
  const declaredBytes = wholeNumber(headers.get('x-amz-mp-object-size'), 'x-amz-mp-object-size')
  if (declaredBytes !== undefined && declaredBytes !== sizeBytes)
    throw new S3Error('InvalidRequest', 'x-amz-mp-object-size is not the size of the parts')

  const runs = sizeRuns(parts)
  const checksum = await checksumOfParts(note, parts)
  const digests = checksum && Buffer.concat(parts.map((part) => part.checksum!.digest))
  const multipart = { uploadId: upload.id, count: parts.length, isComposite: note.isComposite, runs, digests }
  const attributes = { md5, headers: note.headers, checksum, multipart }

  requireDeclaredChecksum(headers, attributes)
  return attributes
}

/** If the request declares a checksum for the whole object, throws unless the object has it. */
function requireDeclaredChecksum(headers: S3Request['headers'], attributes: Attributes): void {
  const declared = declaredChecksum(headers)
  if (!declared) return

  const { checksum } = attributes
  if (!checksum || declared.algorithm !== checksum.algorithm)
    throw new S3Error('InvalidRequest', `the upload was not created with the checksum algorithm ${declared.algorithm}`)

  // A client may give a composite checksum with or without the suffix that counts the parts.
  const acceptedValues = [checksumText(attributes), base64(checksum.digest)]
  if (!acceptedValues.includes(declared.value))
    throw new S3Error('BadDigest', `the parts do not match the ${declared.algorithm} checksum of the object`)
}

/** The sizes of the parts, run-length encoded. */
function sizeRuns(parts: readonly ChosenPart[]): { sizeBytes: number; count: number }[] {
  const runs: { sizeBytes: number; count: number }[] = []
  for (const { sizeBytes } of parts) {
    const last = runs.at(-1)
    if (last?.sizeBytes === sizeBytes) last.count++
    else runs.push({ sizeBytes, count: 1 })
  }
  return runs
}

async function checksumOfParts(
  { algorithm, isComposite }: UploadNote,
  parts: readonly ChosenPart[],
): Promise<Checksum | undefined> {
  if (!algorithm) return undefined

  const digested = parts.map(({ checksum, sizeBytes }) => ({ digest: checksum!.digest, sizeBytes }))
  if (!isComposite && isCrc(algorithm)) return { algorithm, digest: combineCrcs(algorithm, digested) }
  const digests = digested.map((part) => part.digest)
  return { algorithm, digest: await digestOfDigests(algorithm, digests) }
}
