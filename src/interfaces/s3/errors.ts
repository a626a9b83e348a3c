// S3's error codes with their HTTP statuses, and the translation of the peer's own errors.
import { describeError } from '../../peer/home/errors.ts'

const statuses = {
  AccessDenied: 403,
  AccessForbidden: 403,
  AuthorizationHeaderMalformed: 400,
  AuthorizationQueryParametersError: 400,
  BadDigest: 400,
  BucketAlreadyExists: 409,
  BucketAlreadyOwnedByYou: 409,
  BucketNotEmpty: 409,
  ContentDenied: 410,
  EntityTooLarge: 400,
  EntityTooSmall: 400,
  IncompleteBody: 400,
  InternalError: 500,
  InvalidAccessKeyId: 403,
  InvalidArgument: 400,
  InvalidBucketName: 400,
  InvalidBucketState: 409,
  InvalidDigest: 400,
  InvalidPart: 400,
  InvalidPartOrder: 400,
  InvalidPolicyDocument: 400,
  InvalidRange: 416,
  InvalidRequest: 400,
  InvalidRetentionPeriod: 400,
  InvalidStorageClass: 400,
  InvalidTag: 400,
  InvalidURI: 400,
  KeyTooLongError: 400,
  MalformedTrailerError: 400,
  MalformedXML: 400,
  MaxMessageLengthExceeded: 400,
  MaxPostPreDataLengthExceededError: 400,
  MetadataTooLarge: 400,
  MethodNotAllowed: 405,
  MissingContentLength: 411,
  NoSuchBucket: 404,
  NoSuchCORSConfiguration: 404,
  NoSuchKey: 404,
  NoSuchLifecycleConfiguration: 404,
  NoSuchObjectLockConfiguration: 404,
  NoSuchTagSet: 404,
  NoSuchUpload: 404,
  NoSuchVersion: 404,
  NotImplemented: 501,
  ObjectLockConfigurationNotFoundError: 404,
  PreconditionFailed: 412,
  RequestTimeTooSkewed: 403,
  ServiceUnavailable: 503,
  SignatureDoesNotMatch: 403,
  SlowDown: 503,
  XAmzContentSHA256Mismatch: 400,
} as const

export type S3ErrorCode = keyof typeof statuses

export class S3Error extends Error {
  readonly code: S3ErrorCode
  readonly status: number
  readonly headers: Record<string, string>

  constructor(code: S3ErrorCode, message: string, headers: Record<string, string> = {}) {
    super(message)
    this.code = code
    this.status = statuses[code]
    this.headers = headers
  }
}

export const notImplemented = (what: string): S3Error => new S3Error('NotImplemented', `${what} is not implemented`)
export const noSuchKey = (headers?: Record<string, string>): S3Error =>
  new S3Error('NoSuchKey', 'the key does not exist', headers)

const translations: Record<string, S3ErrorCode> = {
  BUCKET_STATE: 'InvalidBucketState',
  CALLS_FULL: 'SlowDown',
  CONTENT_DENIED: 'ContentDenied',
  LOCK_INVALID: 'InvalidArgument',
  FOLDER_UNKNOWN: 'NoSuchBucket',
  FOLDER_EXISTS: 'BucketAlreadyOwnedByYou',
  NAME_TAKEN: 'BucketAlreadyExists',
  UPLOAD_UNKNOWN: 'NoSuchUpload',
  NAME_INVALID: 'InvalidArgument',
  REQUEST_INVALID: 'InvalidRequest',
}

/** Converts any error. The default is 503, so that a missing block or a full disk does not look like a client error. */
export function s3ErrorOf(error: unknown): S3Error {
  if (error instanceof S3Error) return error
  const { code, message, http } = describeError(error)
  const general = http === 403 ? 'AccessDenied' : 'ServiceUnavailable'
  return new S3Error(translations[code] ?? general, message)
}
