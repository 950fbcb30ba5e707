-- Chooses the endpoint for each attempt of a request.
--
-- The controller writes the endpoints of each upstream to a file, and a worker reads that file when a request needs it.
-- There is no timer and no state to hand over, so old workers stay up to date, and nginx needs no running controller.

local peers = require("ngx.balancer")

local MAX_AGE_SECONDS = 0.02
local MAX_ATTEMPTS = 3
local POLL_SECONDS = 0.05
local upstreams = {}

local function read_file(path)
  local file = io.open(path)
  if not file then return "" end
  local text = file:read("*a")
  file:close()
  return text
end

local function parse(text)
  local endpoints = {}
  for address, host, port in text:gmatch("((%S+):(%d+))") do
    local id = ngx.md5(address):sub(1, 16)
    endpoints[#endpoints + 1] = { address = address, host = host, port = tonumber(port), id = id }
  end
  return endpoints
end

local function load(path)
  local upstream = upstreams[path]
  if not upstream then
    -- Workers start at different endpoints.
    upstream = { endpoints = {}, read_at = 0, turn = ngx.worker.pid() }
    upstreams[path] = upstream
  end
  local now = ngx.now()
  if math.abs(now - upstream.read_at) > MAX_AGE_SECONDS or #upstream.endpoints == 0 then
    local text = read_file(path)
    if text ~= upstream.text then
      upstream.text, upstream.endpoints = text, parse(text)
      upstream.held_until = tonumber(text:match("until=(%d+)")) or 0
    end
    upstream.read_at = now
  end
  return upstream
end

-- Returns all endpoints if each has been tried: the failure may have been that of a stale keep-alive connection.
local function untried(endpoints)
  local tried, left = {}, {}
  for address in ngx.var.upstream_addr:gmatch("[^, ]+") do
    tried[address] = true
  end
  for _, endpoint in ipairs(endpoints) do
    if not tried[endpoint.address] then left[#left + 1] = endpoint end
  end
  return #left > 0 and left or endpoints
end

local methods = {}

function methods.round_robin(endpoints, upstream)
  upstream.turn = upstream.turn + 1
  return endpoints[upstream.turn % #endpoints + 1]
end

-- Rendezvous hashing: a session moves only if its endpoint is removed, or to take its share of a new endpoint.
function methods.balanced(endpoints)
  local session, best, best_score = ngx.var.session, nil, ""
  for _, endpoint in ipairs(endpoints) do
    local score = ngx.md5_bin(session .. endpoint.id)
    if score > best_score then best, best_score = endpoint, score end
  end
  return best
end

-- The cookie names the endpoint, so a session stays for as long as that endpoint does.
function methods.persistent(endpoints)
  local id = ngx.var.session_endpoint
  for _, endpoint in ipairs(endpoints) do
    if endpoint.id == id then return endpoint end
  end
  local chosen = methods.balanced(endpoints)
  ngx.var.session_endpoint = chosen.id
  return chosen
end

package.loaded.is_unavailable = function(path)
  return #load(path).endpoints == 0 and "1" or ""
end

package.loaded.wait_while_held = function(path)
  while ngx.now() < load(path).held_until do ngx.sleep(POLL_SECONDS) end
  if #load(path).endpoints == 0 then return ngx.exit(ngx.HTTP_SERVICE_UNAVAILABLE) end
end

package.loaded.balance = function(path, method)
  local upstream = load(path)
  local endpoints = upstream.endpoints
  if #endpoints == 0 then return ngx.exit(ngx.ERROR) end
  if peers.get_last_failure() then
    endpoints = untried(endpoints)
  elseif #endpoints > 1 then
    peers.set_more_tries(math.min(#endpoints, MAX_ATTEMPTS) - 1)
  end
  local endpoint = methods[method](endpoints, upstream)
  assert(peers.set_current_peer(endpoint.host, endpoint.port))
end
