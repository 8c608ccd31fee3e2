"""`typed-raft grade`: directed tests that steer any replica into the situation that one rule of Raft exists for."""
