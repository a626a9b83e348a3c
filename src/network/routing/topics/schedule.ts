// Decides when a topic's subscribers are looked up, and when its subscription is announced. Pure.
import { backOffMs } from '../../../base/backoff.ts'

export const topicDiscoveryLimits = {
  /** Gossipsub's lower bound for the mesh of a topic. */
  subscribersWanted: 4,
  /** Subscribers wanted over all topics, well below the limit on connections. Each topic still gets one. */
  subscribersMax: 100,
  /** Dials in one search. Records outlive their subscribers by up to 48 hours, so many dials can fail. */
  dialsMax: 16,
  /** Topics that are announced or searched concurrently. */
  searchesInFlight: 4,
  /** Topics that are searched only because this peer publishes on them. */
  publishedTopicsMax: 256,
  /** Peers whose failed dials are remembered. */
  failuresRemembered: 4_096,
  /** The short pauses between searches are multiplied by one for each this many topics. */
  topicsPerPause: 16,
} as const

export const topicDiscoveryTimes = {
  /** The pause between searches while subscribers are lacking. It can be long, because a new subscriber dials us. */
  search: { firstMs: 1_000, mostMs: 600_000 },
  /** The longest pause is at least this for each topic, so that the rate of searches does not grow with the topics. */
  pausePerTopicMs: 15_000,
  /** The least pause before a search that a change of DHT servers causes. */
  serverChangePauseMs: 2_000,
  /** The pause before a subscriber that could not be dialed is tried again. */
  redial: { firstMs: 2_000, mostMs: 3_600_000 },
  /** How often a subscription is announced again. go-libp2p's figure. */
  announceEveryMs: 3 * 3_600_000,
  /** How often to check whether an announcement is outdated, which no event reports. */
  checkMs: 60_000,
  /** How long the first message on a topic waits for a subscriber to be found. */
  firstMessageMs: 5_000,
  /** How long a topic is searched after the last message, if this peer does not subscribe to it. */
  afterMessageMs: 600_000,
  /** The time for a hole punch, after which a subscriber that is only relayed is reported. */
  punchMs: 20_000,
} as const

export interface TopicState {
  /** The number of topics that this peer searches. */
  topics: number
  subscribers: number
  /** Searches since the topic last had enough subscribers, or lost its last one. */
  searches: number
  /** Announcements in a row that no server has accepted. */
  failedAnnouncements: number
  /** True if this peer subscribes, and its announcement is missing or outdated. */
  isAnnouncementDue: boolean
  /** True if the DHT has few servers, and one came or went since the last search. */
  haveServersChanged: boolean
}

export function subscribersWanted(topics: number): number {
  const { subscribersWanted: most, subscribersMax } = topicDiscoveryLimits
  const share = Math.floor(subscribersMax / topics)
  return Math.max(1, Math.min(most, share))
}

/** The time from the end of one search to the next. Infinite if none is needed. */
export function pauseMs(state: TopicState): number {
  const { search, pausePerTopicMs, serverChangePauseMs } = topicDiscoveryTimes
  const batches = Math.ceil(state.topics / topicDiscoveryLimits.topicsPerPause)
  const backOff = { firstMs: batches * search.firstMs, mostMs: Math.max(search.mostMs, state.topics * pausePerTopicMs) }

  const pauses = [Number.POSITIVE_INFINITY]
  if (state.subscribers < subscribersWanted(state.topics)) pauses.push(backOffMs(state.searches, backOff))
  if (state.isAnnouncementDue) pauses.push(backOffMs(state.failedAnnouncements, backOff))
  if (state.haveServersChanged) pauses.push(batches * serverChangePauseMs)
  return Math.min(...pauses)
}
