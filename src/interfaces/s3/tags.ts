// The tags of objects and buckets, in XML and in the header x-amz-tagging. They are stored in the order of their names.
import { flat, message, text } from '../../core/shapes.ts'
import { decoded } from '../../folders/bucket/formats.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import type { Tags } from '../../peer/buckets/objects.ts'
import { element, type Markup, type XmlElement } from '../http/xml.ts'
import type { Reply, S3Call } from './call.ts'
import { Children, fields, malformedXml, readSettings, resultDocument } from './documents.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { parseQuery } from './request.ts'
import { annotate, requestedObject, versionHeaders } from './versions.ts'

const { tagNameCharactersMax: nameMax, tagValueCharactersMax: valueMax } = bucketLimits
const invalidTag = (why: string): S3Error => new S3Error('InvalidTag', why)

export const tagsShape = flat(
  'tags',
  { name: text('name', nameMax), value: text('value', valueMax) },
  s3Limits.bucketTagsMax,
)
const storedTags = message(tagsShape, { bytesMax: bucketLimits.documentBytesMax, refuse: invalidTag })

export async function getTagging(call: S3Call): Promise<Reply> {
  const [object] = await requestedObject(call)
  return { headers: versionHeaders(object), xml: taggingDocument(object.tags ?? []) }
}

export async function putTagging(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const tags = tagSetIn(await readSettings(call.body(), 'Tagging'))
  return await annotate(call, bucket, { tags })
}

export async function deleteTagging(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const reply = await annotate(call, bucket, { tags: [] })
  return { ...reply, status: 204 }
}

export async function getBucketTagging(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('read')
  const tags = decoded(storedTags, await bucket.document('tagging'))
  if (!tags?.length) throw new S3Error('NoSuchTagSet', 'the bucket has no tags')
  return { xml: taggingDocument(tags) }
}

export async function putBucketTagging(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const tags = tagSetIn(await readSettings(call.body(), 'Tagging'), s3Limits.bucketTagsMax)
  await bucket.setDocument('tagging', storedTags.encode(tags))
  return { status: 204 }
}

export function tagSetIn(document: XmlElement, countMax?: number): Tags {
  const set = new Children(document, 'TagSet').group('TagSet', 'Tag')
  if (!set) throw malformedXml('Tagging needs a TagSet')
  return tagsIn(set, countMax)
}

export function tagsIn(parent: Children, countMax?: number): Tags {
  const tags = parent.groups('Tag', 'Key Value').map((tag) => {
    const name = tag.text('Key')
    const value = tag.text('Value')
    if (name === undefined || value === undefined) throw malformedXml('every Tag needs a Key and a Value')
    return { name, value }
  })
  return validatedAndSorted(tags, countMax)
}

export function requestedTags(headers: ReadonlyMap<string, string>): Tags | undefined {
  const header = headers.get('x-amz-tagging')
  if (!header) return undefined

  const pairs = parseQuery(Buffer.from(header, 'latin1').toString())
  return validatedAndSorted(Array.from(pairs, ([name, value]) => ({ name, value })))
}

function validatedAndSorted(tags: Tags, countMax: number = bucketLimits.tagsMax): Tags {
  if (tags.length > countMax) throw invalidTag(`at most ${countMax} tags are allowed`)
  if (new Set(tags.map(({ name }) => name)).size < tags.length) throw invalidTag('two tags have the same key')

  for (const { name, value } of tags) {
    if (name === '' || name.length > nameMax || value.length > valueMax)
      throw invalidTag(`the key of a tag must have 1 to ${nameMax} characters, and its value at most ${valueMax}`)
    if (/\p{Cc}/u.test(name + value)) throw invalidTag('a tag cannot contain control characters')
  }

  return tags.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

export const tagElements = (tags: Tags): Markup[] =>
  tags.map(({ name, value }) => element('Tag', fields({ Key: name, Value: value })))

const taggingDocument = (tags: Tags): Markup => resultDocument('Tagging', element('TagSet', tagElements(tags)))
