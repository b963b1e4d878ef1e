# frozen_string_literal: true

module Coronet
  # Stands in for the lease commands on a server that has none. Every caller that misses a key then loads it, as with Rails's store.
  module PlainRedis
    # Coronet stores nothing under this token, should it take the server's place during a load.
    NO_LEASE = 0

    # The reply to a command that the server has refused with `error`, or that error if nothing can take the command's place.
    def self.answer(client, words, error)
      return error unless error.message.start_with?("ERR unknown command")

      case words
      in ["lease.get", key, _, *refresh]
        payload = client.call("get", key) or return ["load", nil, NO_LEASE]
        refresh.empty? ? ["hit", payload, nil] : ["refresh", payload, NO_LEASE]
      # Nothing could invalidate an entry with tags, so that is refused.
      in ["lease.set", key, _, payload, *terms] unless terms.include?("TAGS") then client.call("set", key, payload, *terms.first(2))
      in ["lease.release", *] then 0
      else error
      end
    end
  end
end
