"""Deprecated: the former name of `actors.consensus.loss_estimator`."""

from actors.consensus.loss_estimator import FanOut, LossEstimator

Effort = FanOut
Reach = LossEstimator
