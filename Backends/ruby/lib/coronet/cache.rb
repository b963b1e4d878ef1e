# frozen_string_literal: true

# What Bundler requires for the gem coronet-cache.
require "active_support/cache/coronet_store"
