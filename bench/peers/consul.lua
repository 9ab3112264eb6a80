-- Makes wrk put or get the keys bench/0 and up through Consul's API: wrk -s consul.lua URL put|get KEYS RUN
-- Each put has a new value of 256 bytes, because both servers may skip a write that changes nothing. RUN is a
-- word that makes the values differ from those of other runs.
local count = 0
local operation, keys, padding

function init(args)
    operation, keys = args[1], tonumber(args[2])
    padding = string.rep(".", 240 - #args[3]) .. args[3]
end

function request()
    count = count + 1
    local path = "/v1/kv/bench/" .. count % keys
    if operation == "put" then
        return wrk.format("PUT", path, nil, padding .. string.format("%016d", count))
    end
    return wrk.format("GET", path .. "?consistent")
end

function done(summary)
    local errors = summary.errors
    print(string.format("rate=%f errs=%d", summary.requests / summary.duration * 1e6,
                        errors.connect + errors.read + errors.write + errors.status + errors.timeout))
end
